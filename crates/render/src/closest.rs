//! "Did you mean": the known word nearest to an unknown one.

/// Most edits between a typo and the intended word.
const MAX_EDITS: usize = 2;
/// Fewest letters of a prefix that selects a longer word.
const MIN_START_CHARS: usize = 3;

/// `; did you mean ...?` or nothing.
pub fn did_you_mean<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    closest(word, known).map_or(String::new(), |near| format!("; did you mean `{near}`?"))
}

/// The known word that was probably meant: a near match, or the only one with this prefix. Ignores case.
pub fn closest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let word = word.to_lowercase();
    let known: Vec<&str> = known.into_iter().collect();
    let distances = known
        .iter()
        .map(|candidate| (edits(&word, &candidate.to_lowercase()), *candidate));
    let near = distances
        .filter(|(distance, candidate)| *distance <= MAX_EDITS.min(candidate.len() / 2))
        .min();
    near.map(|(_, candidate)| candidate)
        .or_else(|| only_longer(&word, &known))
}

/// The only known word with this prefix.
fn only_longer<'a>(start: &str, known: &[&'a str]) -> Option<&'a str> {
    if start.chars().count() < MIN_START_CHARS {
        return None;
    }
    let mut longer = known
        .iter()
        .filter(|candidate| candidate.to_lowercase().starts_with(start));
    longer.next().filter(|_| longer.next().is_none()).copied()
}

/// Levenshtein's distance.
fn edits(a: &str, b: &str) -> usize {
    let b: Vec<char> = b.chars().collect();
    let mut row: Vec<usize> = (0..=b.len()).collect();
    for (i, from) in a.chars().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, to) in b.iter().enumerate() {
            let substituted = diagonal + usize::from(from != *to);
            diagonal = row[j + 1];
            row[j + 1] = substituted.min(row[j] + 1).min(diagonal + 1);
        }
    }
    row[b.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_is_meant_that_is_almost_written_so_or_alone_goes_on_from_there() {
        let known = ["deletionPolicy", "mode", "prune", "path", "policy"];
        for (word, meant) in [
            ("deletion", Some("deletionPolicy")),
            ("Mod", Some("mode")),
            ("polcy", Some("policy")),
            ("p", None),
            ("kubeconfig", None),
        ] {
            assert_eq!(closest(word, known), meant, "{word}");
        }
        assert_eq!(closest("store", ["storefront", "storeroom"]), None);
    }
}
