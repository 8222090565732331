//! A macro for tests that run in both tiers. `tests/suite` also uses it.

/// Defines the tests `NAME::regular` and `NAME::slow`. They call the function `NAME` with a small
/// and a large size.
macro_rules! in_both_tiers {
    ($name:ident, $regular:expr, $slow:expr) => {
        mod $name {
            #[test]
            fn regular() {
                super::$name($regular);
            }

            #[test]
            #[ignore = "slow: the regular test at a larger size"]
            fn slow() {
                super::$name($slow);
            }
        }
    };
}
