//! The spellings of a BGP AS number.

/// The variable that holds a host's own number.
pub(crate) const VARIABLE: &str = "calico_bgp_as";

/// RFC 7607, RFC 6793 and RFC 7300.
const RESERVED: [u32; 4] = [0, 23456, 65535, u32::MAX];

/// Accepts only the spelling that BIRD prints, since sessions are matched by it.
pub(crate) fn is_valid(text: &str) -> bool {
    meant(text).is_some_and(|number| number.to_string() == text)
}

/// Parses the spellings of routers too: `AS65001`, and `1.10` of RFC 5396.
pub(crate) fn meant(text: &str) -> Option<u32> {
    let digits = text.trim_start_matches(['A', 'S', 'a', 's', ' ']);
    let half = |text: &str| text.parse::<u16>().ok().map(u32::from);
    let number = match digits.split_once('.') {
        Some((high, low)) => (half(high)? << 16) + half(low)?,
        None => digits.parse().ok()?,
    };
    (!RESERVED.contains(&number)).then_some(number)
}
