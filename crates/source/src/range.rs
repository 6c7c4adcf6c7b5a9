//! Ranges of versions as Helm, Flux and Argo CD write them. Cargo's syntax, which `semver` parses, gives other meanings to
//! `1.2.3` and to pre-releases, and lacks `||`.

use semver::Version;
use std::cmp::Ordering;

/// Longer ones first.
const OPERATORS: [&str; 11] = [">=", "=>", "<=", "=<", "!=", "~>", ">", "<", "=", "~", "^"];

/// Alternatives, each a list of conditions that all have to hold.
pub(crate) struct Range(Vec<Vec<Condition>>);

struct Condition {
    operator: &'static str,
    version: Version,
    /// How many of its three numbers are written: 1 in `6.x`.
    given: usize,
}

impl Range {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        text.split("||")
            .map(conditions)
            .collect::<Option<_>>()
            .map(Self)
    }

    /// Pre-releases count only if the range names one.
    pub(crate) fn has(&self, version: &Version) -> bool {
        self.0.iter().any(|all| {
            let counts = version.pre.is_empty() || all.iter().any(|it| !it.version.pre.is_empty());
            counts && all.iter().all(|it| it.holds(version))
        })
    }
}

/// The name that equals `wanted`, or else the highest version in that range.
pub(crate) fn best<'a>(wanted: &str, names: &[&'a str]) -> Option<&'a str> {
    if let Some(same) = names.iter().find(|it| **it == wanted) {
        return Some(same);
    }
    let range = Range::parse(wanted)?;
    let versions = names.iter().filter_map(|it| Some((version(it)?, *it)));
    let highest = versions.filter(|(it, _)| range.has(it)).max();
    highest.map(|(_, name)| name)
}

/// Says that no name fits, and which version is the highest.
pub(crate) fn none_fits(wanted: &str, names: &[&str]) -> String {
    match best("*", names) {
        Some(highest) => format!("no version matches `{wanted}`; the highest is {highest}"),
        None => format!("no version matches `{wanted}`"),
    }
}

/// `1.2.3`, `v1.2.3` or `1.2`.
pub(crate) fn version(text: &str) -> Option<Version> {
    partial(text)
        .filter(|(_, given)| *given >= 2)
        .map(|(version, _)| version)
}

/// Whether a text is one whole version.
pub(crate) fn is_exact(text: &str) -> bool {
    partial(text).is_some_and(|(_, given)| given == 3)
}

fn conditions(text: &str) -> Option<Vec<Condition>> {
    let text = match text.split_once(" - ") {
        Some((low, high)) => format!(">={low} <={high}"),
        None if text.trim().is_empty() => "*".to_owned(),
        None => text.to_owned(),
    };
    let mut words = text.split([' ', ',']).filter(|it| !it.is_empty());
    let mut all = Vec::new();
    while let Some(word) = words.next() {
        let operator = OPERATORS.into_iter().find(|it| word.starts_with(it));
        let operator = operator.unwrap_or_default();
        let (version, given) = match &word[operator.len()..] {
            "" => partial(words.next()?)?,
            rest => partial(rest)?,
        };
        all.push(Condition {
            operator,
            version,
            given,
        });
    }
    Some(all)
}

fn partial(text: &str) -> Option<(Version, usize)> {
    let text = text.strip_prefix('v').unwrap_or(text);
    let (numbers, rest) = text.split_at(text.find(['-', '+']).unwrap_or(text.len()));
    let numbers = numbers
        .split('.')
        .take_while(|it| !matches!(*it, "x" | "X" | "*"));
    let numbers: Vec<u64> = numbers.map(|it| it.parse().ok()).collect::<Option<_>>()?;
    let [major, minor, patch] = [0, 1, 2].map(|at| numbers.get(at).copied().unwrap_or(0));
    let version = Version::parse(&format!("{major}.{minor}.{patch}{rest}")).ok()?;
    (numbers.len() <= 3).then_some((version, numbers.len()))
}

impl Condition {
    fn holds(&self, version: &Version) -> bool {
        let [theirs, ours] = [version, &self.version].map(|it| [it.major, it.minor, it.patch]);
        let order = match self.given {
            3 => version.cmp_precedence(&self.version),
            given => theirs[..given].cmp(&ours[..given]),
        };
        let keeps = |count: usize| {
            let count = count.min(self.given);
            order.is_ge() && theirs[..count] == ours[..count]
        };
        match self.operator {
            ">=" | "=>" => order.is_ge(),
            "<=" | "=<" => order.is_le(),
            ">" => order.is_gt(),
            "<" => order.is_lt(),
            "!=" => order.is_ne(),
            "~" | "~>" => keeps(2),
            "^" => keeps(ours.iter().take_while(|it| **it == 0).count() + 1),
            _ => order == Ordering::Equal,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_selects_the_highest_version_in_it() {
        let names = [
            "0.1.0",
            "0.1.5",
            "0.2.0",
            "1.2.3",
            "1.2.9",
            "v1.10.0",
            "2.0.0+b7",
            "3.0.0-rc.1",
            "latest",
            "20240101",
        ];
        for (wanted, expected) in [
            ("1.2.3", "1.2.3"),
            ("1.10.0", "v1.10.0"),
            ("2.0.0", "2.0.0+b7"),
            ("*", "2.0.0+b7"),
            ("", "2.0.0+b7"),
            ("1.x", "v1.10.0"),
            ("1.2", "1.2.9"),
            ("~1.2.3", "1.2.9"),
            ("^1.2.3", "v1.10.0"),
            ("^0.1.0", "0.1.5"),
            (">= 1.0.0, < 1.3", "1.2.9"),
            (">1 <=2", "2.0.0+b7"),
            ("1.2.x !=1.2.9", "1.2.3"),
            ("0.1 - 1.2", "1.2.9"),
            ("0.x || 9.x", "0.2.0"),
            (">=1.0.0-0", "3.0.0-rc.1"),
            ("latest", "latest"),
            ("4.x", ""),
            (">=", ""),
            ("1.2.3.4", ""),
        ] {
            assert_eq!(
                best(wanted, &names).unwrap_or_default(),
                expected,
                "{wanted}"
            );
        }
    }
}
