//! Worlds that are already set up. Each dereferences to its [`crate::world::World`], and adds the steps of its topic.
//!
//! | Scenario | Set-up | Git and the cluster |
//! |---|---|---|
//! | [`shop::Shop`] | one verified Deployment, with short times | the test answers |
//! | [`monitored::MonitoredShop`] | the shop with default times, and metrics that follow a script | repairs land |
//! | [`node_pool::NodePool`] | nodes, and pods of other owners | pushes hang |
//! | [`operations::Operations`] | two pods on four nodes | both answer, and acts are carried out |
//! | [`proxied::Proxied`] | a service behind a proxy, with default times and counts that the test sets | both answer |
//! | [`services::Services`] | several applications on two nodes | both answer, and the test starts the pods |
//! | [`storefront::Storefront`] | six services that call each other, with default times and rates of requests | everything answers |

/// Lets a scenario use the methods and fields of the one that it builds on.
macro_rules! builds_on {
    ($scenario:ty, $field:tt: $inner:ty) => {
        impl std::ops::Deref for $scenario {
            type Target = $inner;

            fn deref(&self) -> &$inner {
                &self.$field
            }
        }

        impl std::ops::DerefMut for $scenario {
            fn deref_mut(&mut self) -> &mut $inner {
                &mut self.$field
            }
        }
    };
}

pub(crate) mod monitored;
pub(crate) mod node_pool;
pub(crate) mod operations;
pub(crate) mod proxied;
pub(crate) mod services;
pub(crate) mod shop;
pub(crate) mod storefront;
