//! The names of the facts that signals of metrics carry for their plans.

/// The replicas that a workload has now.
pub const PODS: &str = "pods";
/// The bound of its autoscaler that has to rise for more pods.
pub const BOUND: &str = "bound";
/// The Service that a circuit breaker would guard.
pub const SERVICE: &str = "service";
/// The requests that the breaker admits at once in each proxy.
pub const REQUESTS_AT_ONCE: &str = "requestsAtOnce";
/// Why the workload can get no circuit breaker.
pub const NO_BREAKER: &str = "noBreaker";
/// The size that a volume has now.
pub const CAPACITY: &str = "capacity";
