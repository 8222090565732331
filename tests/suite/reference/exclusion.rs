//! Mutual exclusion and leases (Coulouris et al. 2011, 15.2).

use abstractions::{exclusion, lease};
use sim_core::kernel::property::PropertyInfo;

use super::history::{Verdict::*, *};

pub fn check(h: &History, about: &PropertyInfo) -> Option<Verdict> {
    let requests = points(&h.requests::<exclusion::ExclusionRequest>(), |r| {
        r.value == exclusion::ExclusionRequest::Enter
    });
    let changes = select(
        &h.indications::<exclusion::ExclusionIndication>(),
        |notice| Some(*notice == exclusion::ExclusionIndication::Entered),
    );
    check_grants(h, about, &requests, &[], &changes)
}

pub fn check_lease(h: &History, about: &PropertyInfo) -> Option<Verdict> {
    let requests = |demand| points(&h.requests::<lease::Request>(), |r| r.value == demand);
    let changes = select(&h.indications::<lease::Indication>(), |notice| {
        Some(*notice == lease::Indication::Acquired)
    });
    check_grants(
        h,
        about,
        &requests(lease::Request::Acquire),
        &requests(lease::Request::Release),
        &changes,
    )
}

/// Checks a mutual exclusion or lease property. An event in `changes` is true when a node enters or acquires, and false
/// when it leaves.
fn check_grants(
    h: &History,
    about: &PropertyInfo,
    requests: &[Point],
    withdrawals: &[Point],
    changes: &[Event<bool>],
) -> Option<Verdict> {
    let is_inside = |node, index| {
        let last = before(changes, index).iter().rfind(|c| c.node == node);
        last.is_some_and(|c| {
            c.value && h.same_incarnation(c.point, index) && !h.is_byzantine(node, index)
        })
    };
    let grants = points(changes, |c| c.value);
    let next = |points: &[Point], r: &Point| {
        points
            .iter()
            .find(|p| p.node == r.node && p.index > r.index)
            .copied()
    };
    let effective = || requests.iter().filter(|r| !is_inside(r.node, r.index));
    Some(match about.name {
        "mutual_exclusion" => always(&grants, |g| {
            h.nodes()
                .into_iter()
                .all(|node| node == g.node || !is_inside(node, g.index))
        }),
        "eventual_grant" => all(effective(), |r| {
            match (next(&grants, r), next(withdrawals, r)) {
                (grant, Some(withdrawal)) if grant.is_none_or(|grant| withdrawal < grant) => Holds,
                (grant, _) => h.eventually_answered(*r, grant),
            }
        }),
        "request_order" => always(&grants, |g| {
            let waiting: Vec<&Point> = effective()
                .filter(|r| {
                    r.index < g.index
                        && next(&grants, r).is_none_or(|grant| grant >= *g)
                        && h.same_incarnation(**r, g.index)
                        && !h.is_byzantine(r.node, g.index)
                })
                .collect();
            let own = waiting.iter().find(|r| r.node == g.node);
            own.is_none_or(|own| waiting.iter().all(|r| r.at >= own.at))
        }),
        _ => return None,
    })
}
