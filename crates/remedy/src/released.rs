//! Public items that a release had, and that regraft no longer uses.

#[doc(hidden)]
pub mod facts {
    pub const PODS: &str = "pods";
    pub const BOUND: &str = "bound";
    pub const SERVICE: &str = "service";
    pub const REQUESTS_AT_ONCE: &str = "requestsAtOnce";
    pub const NO_BREAKER: &str = "noBreaker";
    pub const CAPACITY: &str = "capacity";
}

#[doc(hidden)]
pub const OPERATION_FACT: &str = "operation";
