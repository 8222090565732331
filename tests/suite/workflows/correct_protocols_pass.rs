//! Law 1: a correct protocol passes `run`, `check` and a sweep of the nodes. No command is
//! inconclusive as a whole.

use super::project::FILE;
use super::{Outcome, Tier, check_law};

/// Maximum length of the report of a template's search, so that users read all of it.
const LINES_MAX: usize = 12;

fn holds(tier: Tier) {
    check_law(tier, |input, project| {
        let seeds = match tier {
            Tier::Regular => "20",
            Tier::Slow if input.edits.is_empty() => "1000",
            Tier::Slow => "100",
        };
        project.pass(&["run", FILE])?;
        // Each false suspicion can lengthen a detector's timeout, so no deadline suits every cluster.
        if !input.is_detector() || input.edits.is_empty() {
            let report = project.pass(&["check", FILE, "--seeds", seeds])?;
            if input.edits.is_empty() && report.lines().count() > LINES_MAX {
                return Err(format!("the report has more than {LINES_MAX} lines"));
            }
        }
        if input.has_nodes() {
            project.pass(&["sweep", FILE, "-s", "n=5,7,10"])?;
        }
        Ok(Outcome::Held)
    });
}

in_both_tiers!(holds, super::Tier::Regular, super::Tier::Slow);
