//! `RetryRpc`: remote calls between clients and tiers of servers.

use std::ops::Range;

use protocols::rpc::{
    Backends, Capacity, Client, FanOut, Message, Policy, Retention, Rpc, Server, Service, Storage,
};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::Span;

use super::rpc_fields::{idempotency, policy, server, storage};
use scenarios::Services;
use scenarios::format::{
    About, Beginning, Fields, Mark, Messages, Resilience, list, one_of, structure, whole,
};
use scenarios::recipe::Recipe;

/// Parameters of `RetryRpc`, as scenarios write them.
#[derive(Clone, Debug)]
pub struct RetryRpc {
    tiers: Vec<u32>,
    /// In all tiers.
    servers: u32,
    policy: Policy,
    between: Policy,
    fan: FanOut,
    retention: Option<Retention>,
    storage: Storage,
    server: Capacity,
    front: Capacity,
}

impl Recipe for RetryRpc {
    const CRASH_RECOVERY: bool = true;
    const ABOUT: About = About {
        name: "RetryRpc",
        what: "remote calls: timeouts, retries, keys",
        messages: Messages::About("2 a call"),
        source: "Birrell, Nelson 1984; RIFL 2015",
        layers: &["Client or Server"],
    };
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "timed_out",
            what: "a caller had no answer to an attempt in time",
        },
        Mark {
            name: "retry_succeeded",
            what: "a call was answered after it had been tried again",
        },
        Mark {
            name: "deadline_passed",
            what: "a caller gave a call up, because its deadline had come",
        },
        Mark {
            name: "hedged",
            what: "a caller asked another server as well",
        },
        Mark {
            name: "retry_budget_empty",
            what: "a caller did not try again, because it had done so too often lately",
        },
        Mark {
            name: "too_many_calls",
            what: "a call was not begun, because too many were under way",
        },
        Mark {
            name: "breaker_opened",
            what: "too many attempts failed, so a caller stops asking a server",
        },
        Mark {
            name: "breaker_refused",
            what: "a call was not sent, because a circuit breaker was open",
        },
        Mark {
            name: "breaker_closed",
            what: "a server answers again, so a caller asks it again",
        },
        Mark {
            name: "conflict",
            what: "another client was faster, so a client begins anew",
        },
        Mark {
            name: "duplicate_suppressed",
            what: "a server knew a call already, and did not carry it out again",
        },
        Mark {
            name: "key_expired",
            what: "a server no longer knew of a call, and said so",
        },
        Mark {
            name: "load_shed",
            what: "a server had too much to do, and refused a call",
        },
        Mark {
            name: "work_too_late",
            what: "a server dropped a call that nobody waited for any more",
        },
        Mark {
            name: "call_cancelled",
            what: "a server dropped a call that another had answered",
        },
        Mark {
            name: "rpc_message_refused",
            what: "a message made no sense to who received it",
        },
    ];
    const LEVELS: &'static [Metric] = &[Metric::level(
        "queue",
        "calls that wait at a server for a thread or a core",
    )];
    // What is lost is said again only after a while.
    const BEGINNING: Beginning = Beginning {
        parameters: "retries: 20",
        ..Beginning::PATIENT
    };
    type Port = Rpc<Services>;
    type Message = Message<<Services as Service>::Request, <Services as Service>::Reply>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        use FanOut::{One, Parallel, Sequential};
        let doc = "how many servers there are, from node 0 on, tier by tier: clients ask the first tier, each tier the \
                   next one, and the last one carries calls out; all other nodes are clients";
        let mut tiers = args.field("tiers", list(whole(1..=u32::MAX)).or(&[1]), doc);
        let servers = tiers.iter().copied().map(u64::from).sum();
        if !args.has_nodes("tiers", servers) {
            tiers = vec![1];
        }
        let usual = Policy::retrying(Span::from_secs(1), 3);
        let clients = policy(args, &usual);
        let doc = "what the tiers in front do when the tier behind does not answer; as clients do, if it is not written";
        let tiers_between = structure(|f| policy(f, &clients));
        let between = args.optional("between", tiers_between, doc);
        let doc = "how a tier asks the tier behind: one server of it, all at once, or all one after the other";
        let fan = args.field("fan", one_of([One, Parallel, Sequential]).or(One), doc);
        let retention = idempotency(args);
        let storage = storage(args);
        let doc = "how the servers of the last tier work";
        let capacity = args.field("server", structure(server), doc);
        let doc = "how the servers of the tiers in front work; as those of the last, if it is not written";
        let front = args.optional("front", structure(server), doc);
        RetryRpc {
            between: between.unwrap_or_else(|| clients.clone()),
            front: front.unwrap_or_else(|| capacity.clone()),
            servers: tiers.iter().sum(),
            tiers,
            policy: clients,
            fan,
            retention,
            storage,
            server: capacity,
        }
    }

    /// A server that is gone for good leaves the calls that it had, and its part of the state.
    fn bears(&self, nodes: u32) -> Option<Resilience> {
        Some(Resilience {
            faulty: nodes.saturating_sub(self.servers),
            rule: "only clients",
            among: (self.servers, u32::MAX),
        })
    }

    /// Clients do.
    fn takes_requests(&self, node: NodeId) -> bool {
        node.0 >= self.servers
    }

    fn expect_duplicates(&mut self) {
        self.policy.links_duplicate = true;
        self.between.links_duplicate = true;
    }

    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, FairLoss>> {
        let mut first = 0;
        let tiers = self.tiers.iter().map(|count| {
            first += count;
            first - count..first
        });
        let tiers: Vec<Range<u32>> = tiers.collect();
        let servers = |tier: &Range<u32>| -> Vec<NodeId> { tier.clone().map(NodeId).collect() };
        let Some(place) = tiers.iter().position(|tier| tier.contains(&node.0)) else {
            return Either::Left(Client::new(self.policy, servers(&tiers[0])));
        };
        let server = match tiers.get(place + 1).map(servers) {
            None => Server::new(self.server, self.retention, self.storage),
            Some(servers) => {
                let proxy = Server::new(self.front, self.retention, Storage::Volatile);
                proxy.in_front_of(Backends {
                    servers,
                    fan: self.fan,
                    policy: self.between,
                })
            }
        };
        let in_front = place.checked_sub(1).map(|place| servers(&tiers[place]));
        Either::Right(server.behind(in_front.unwrap_or_default()))
    }
}
