//! Applies the `Ciphers`, `MACs` and `KexAlgorithms` settings of `ssh_config` to a session.

use ssh2::MethodType;

use super::config::Algorithms;
use super::endpoint::Endpoint;
use super::pattern::PatternList;
use crate::TransportError;
use model::diagnostic::Explanation;

/// Restricts a session to the algorithms that `ssh_config` allows for `endpoint`.
///
/// # Errors
/// libssh2 supports none of the allowed algorithms.
pub(super) fn prefer(session: &ssh2::Session, endpoint: &Endpoint) -> Result<(), TransportError> {
    for (kind, list) in &endpoint.algorithms {
        let (name, types) = match kind {
            Algorithms::Ciphers => ("Ciphers", &[MethodType::CryptCs, MethodType::CryptSc][..]),
            Algorithms::Macs => ("MACs", &[MethodType::MacCs, MethodType::MacSc][..]),
            Algorithms::KeyExchange => ("KexAlgorithms", &[MethodType::Kex][..]),
        };
        for method in types {
            let failed = |error: ssh2::Error| {
                let text = Explanation::new(
                    format!("cannot use `{name} {list}` for {}", endpoint.place()),
                    "fix the SSH configuration",
                );
                TransportError::unreachable(text).caused_by(error)
            };
            let mut supported = session.supported_algs(*method).map_err(failed)?;
            // Remove the protocol extension markers. They are not algorithms, but libssh2 adds them to every list.
            supported.retain(|name| !name.starts_with("ext-info") && !name.starts_with("kex-strict"));
            let chosen = choose(list, &supported);
            if chosen.is_empty() {
                return Err(TransportError::unreachable(Explanation::new(
                    format!(
                        "`{name} {list}` for {} allows no algorithm that this tool supports",
                        endpoint.place()
                    ),
                    format!(
                        "add one of these algorithms to that setting in the SSH configuration: {}",
                        supported.join(", ")
                    ),
                )));
            }
            session.method_pref(*method, &chosen.join(",")).map_err(failed)?;
        }
    }
    Ok(())
}

/// Returns the algorithms in `supported` that the `ssh_config` value `list` allows, in the order of `list`. A prefix
/// makes `list` modify the default algorithms instead: `+` appends, `-` removes and `^` prepends.
fn choose<'a>(list: &str, supported: &[&'a str]) -> Vec<&'a str> {
    let named = |list: &str| -> Vec<&'a str> {
        let patterns = list.split(',').map(|pattern| PatternList::new([pattern]));
        let matching =
            patterns.flat_map(|pattern| supported.iter().filter(move |name| pattern.matches(&[name])));
        matching.copied().collect()
    };
    let rest =
        |first: &[&str]| supported.iter().copied().filter(|name| !first.contains(name)).collect::<Vec<_>>();
    match (list.get(..1), list.get(1..)) {
        // The defaults already include every supported algorithm.
        (Some("+"), _) => supported.to_vec(),
        (Some("-"), Some(list)) => rest(&named(list)),
        (Some("^"), Some(list)) => {
            let first = named(list);
            let behind = rest(&first);
            [first, behind].concat()
        }
        _ => named(list),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_choose_remove_and_reorder() {
        let supported = ["aes256-ctr", "aes128-ctr", "chacha20"];
        assert_eq!(choose("chacha20,other,aes256-ctr", &supported), ["chacha20", "aes256-ctr"]);
        assert_eq!(choose("-aes*", &supported), ["chacha20"]);
        assert_eq!(choose("^chacha20", &supported), ["chacha20", "aes256-ctr", "aes128-ctr"]);
        assert_eq!(choose("+3des-cbc", &supported), supported);
        assert!(choose("3des-cbc", &supported).is_empty());
    }
}
