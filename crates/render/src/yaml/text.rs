//! Decodes a file as kubectl does: UTF-8, or the encoding of its byte-order mark.

use std::borrow::Cow;

/// The text of a file, without its byte-order mark. PowerShell's `>` writes UTF-16 with one.
///
/// # Errors
/// A message to follow the file's name: `is not UTF-8`.
pub fn text_of(bytes: &[u8]) -> Result<Cow<'_, str>, &'static str> {
    let (units, from): (_, fn([u8; 2]) -> u16) = match bytes {
        [0xff, 0xfe, units @ ..] => (units, u16::from_le_bytes),
        [0xfe, 0xff, units @ ..] => (units, u16::from_be_bytes),
        _ if is_unmarked_utf_16(bytes) => {
            return Err("looks like UTF-16 without a byte-order mark");
        }
        _ => {
            let text = std::str::from_utf8(bytes).map_err(|_| "is not UTF-8")?;
            return Ok(Cow::Borrowed(text.strip_prefix('\u{feff}').unwrap_or(text)));
        }
    };
    let (units, rest) = units.as_chunks::<2>();
    let text: Result<String, _> =
        char::decode_utf16(units.iter().map(|unit| from(*unit))).collect();
    match text {
        Ok(text) if rest.is_empty() => Ok(Cow::Owned(text)),
        _ => Err("begins with a UTF-16 byte-order mark, but is not valid UTF-16"),
    }
}

/// YAML and JSON begin with an ASCII character, which has a NUL byte in UTF-16. No other text has a NUL there.
fn is_unmarked_utf_16(bytes: &[u8]) -> bool {
    match bytes {
        [0, first, ..] => *first != 0,
        // Three NUL bytes would be UTF-32.
        [first, 0, rest @ ..] => *first != 0 && !rest.starts_with(&[0, 0]),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_read_as_its_byte_order_mark_says() {
        let text = "a: grün ☂ 🦀\r\n";
        let units: Vec<u16> = std::iter::once(0xfeff).chain(text.encode_utf16()).collect();
        let little: Vec<u8> = units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
        let big: Vec<u8> = units.iter().flat_map(|unit| unit.to_be_bytes()).collect();
        let marked = format!("\u{feff}{text}");
        for bytes in [&*little, &big, marked.as_bytes(), text.as_bytes()] {
            assert_eq!(text_of(bytes).unwrap(), text);
        }
    }

    #[test]
    fn utf_16_without_a_mark_is_named_whatever_it_holds() {
        for text in ["a: b\n", "a: grün ☂ 🦀\r\n", "{"] {
            let units = || text.encode_utf16();
            let little: Vec<u8> = units().flat_map(u16::to_le_bytes).collect();
            let big: Vec<u8> = units().flat_map(u16::to_be_bytes).collect();
            for bytes in [little, big] {
                let why = "looks like UTF-16 without a byte-order mark";
                assert_eq!(text_of(&bytes), Err(why), "{text}");
            }
        }
        assert_eq!(text_of(b"a"), Ok("a".into()));
    }

    #[test]
    fn what_is_no_text_says_so() {
        assert_eq!(text_of(b"caf\xe9"), Err("is not UTF-8"));
        let cut = [0xff, 0xfe, b'a', 0, b'b'];
        assert_eq!(
            text_of(&cut),
            Err("begins with a UTF-16 byte-order mark, but is not valid UTF-16")
        );
        let alone = [0xff, 0xfe, 0x00, 0xd8];
        assert!(text_of(&alone).is_err());
    }
}
