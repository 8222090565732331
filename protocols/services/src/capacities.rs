//! The capacities of a service graph that an explanation tries to double.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use rpc::caller::Policy;

use super::graph::{Graph, ServiceInfo};
use super::settings::Store;

impl Graph {
    /// Returns a copy of the graph for each doubled pool, cache and server limit, with a
    /// description. Replicas are not doubled, because that would renumber the nodes.
    pub(super) fn doubled_capacities(&self) -> Vec<(String, Graph)> {
        let mut all = Vec::new();
        for (index, service) in self.services.iter().enumerate() {
            let mut add = |capacity: &str, value: u32, edit: &dyn Fn(&mut ServiceInfo)| {
                let mut graph = self.clone();
                edit(&mut graph.services[index]);
                let name = service.name.as_str();
                all.push((
                    format!("the {capacity} of {name} from {value} to {}", value.saturating_mul(2)),
                    graph,
                ));
            };
            for (edge, (callee, policies)) in service.edges.iter().enumerate() {
                for (position, policy) in policies.iter().enumerate() {
                    if let Policy::Pool(pool) = policy {
                        let mut doubled = *pool;
                        doubled.size = pool.size.saturating_mul(2);
                        let capacity = format!("{} pool", self.services[*callee].name.as_str());
                        add(&capacity, pool.size, &|it| {
                            it.edges[edge].1[position] = Policy::Pool(doubled)
                        });
                    }
                }
            }
            if let Some(entries) = service.cache_entries() {
                add("entries", entries, &|it| {
                    it.settings.store = Some(Store::Lru { entries: entries.saturating_mul(2) })
                });
            }
            for (limit, value, server) in service.settings.server.doubled_limits() {
                if let Some(model) =
                    server.model().filter(|it| *it != service.model && !service.is_client())
                {
                    add(limit, value, &|it| (it.settings.server, it.model) = (server, model));
                }
            }
        }
        all
    }
}
