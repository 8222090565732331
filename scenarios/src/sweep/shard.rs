//! Sweep sharding, and shard detection from the environment variables of batch schedulers.

use std::fmt;
use std::str::FromStr;

/// Shard `index` of `count`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    /// One-based shard index.
    pub index: u32,
    /// Total number of shards.
    pub count: u32,
}

/// A single shard that covers the whole sweep.
impl Default for Shard {
    fn default() -> Shard {
        Shard { index: 1, count: 1 }
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let parts = text.split_once('/').and_then(|(index, count)| {
            Some((index.trim().parse().ok()?, count.trim().parse().ok()?))
        });
        match parts {
            Some((index, count)) => Shard::new(index, count),
            None => Err(format!(
                "invalid shard `{text}`: expected `i/n`, such as `3/8` for the third of eight"
            )),
        }
    }
}

/// The environment variables with which a batch scheduler identifies an array task.
struct BatchScheduler {
    name: &'static str,
    index: &'static str,
    /// Variable that holds the first task number, if that is configurable.
    first: Option<&'static str>,
    /// Default first task number.
    base: u32,
    step: Option<&'static str>,
    size: TaskCount,
}

/// The variable, if any, from which the number of tasks is derived.
enum TaskCount {
    Count(&'static str),
    Last(&'static str),
    Unknown,
}

/// Supported schedulers, in detection order.
const SCHEDULERS: [BatchScheduler; 7] = [
    BatchScheduler {
        name: "Slurm",
        index: "SLURM_ARRAY_TASK_ID",
        first: Some("SLURM_ARRAY_TASK_MIN"),
        base: 1,
        step: Some("SLURM_ARRAY_TASK_STEP"),
        size: TaskCount::Count("SLURM_ARRAY_TASK_COUNT"),
    },
    BatchScheduler {
        name: "HyperQueue",
        index: "HQ_TASK_ID",
        first: None,
        base: 1,
        step: None,
        size: TaskCount::Unknown,
    },
    BatchScheduler {
        name: "Kubernetes",
        index: "JOB_COMPLETION_INDEX",
        first: None,
        base: 0,
        step: None,
        size: TaskCount::Unknown,
    },
    BatchScheduler {
        name: "PBS",
        index: "PBS_ARRAY_INDEX",
        first: None,
        base: 1,
        step: None,
        size: TaskCount::Unknown,
    },
    BatchScheduler {
        name: "Grid Engine",
        index: "SGE_TASK_ID",
        first: Some("SGE_TASK_FIRST"),
        base: 1,
        step: Some("SGE_TASK_STEPSIZE"),
        size: TaskCount::Last("SGE_TASK_LAST"),
    },
    BatchScheduler {
        name: "OpenMPI",
        index: "OMPI_COMM_WORLD_RANK",
        first: None,
        base: 0,
        step: None,
        size: TaskCount::Count("OMPI_COMM_WORLD_SIZE"),
    },
    BatchScheduler {
        name: "PMI",
        index: "PMI_RANK",
        first: None,
        base: 0,
        step: None,
        size: TaskCount::Count("PMI_SIZE"),
    },
];

/// A function that looks up an environment variable.
type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

impl Shard {
    /// Creates shard `index` of `count`.
    ///
    /// # Errors
    /// Fails unless `index` is in `1..=count`.
    pub fn new(index: u32, count: u32) -> Result<Shard, String> {
        if index == 0 || index > count {
            return Err(format!(
                "there is no shard {index} of {count}: shards are numbered 1 to {count}"
            ));
        }
        Ok(Shard { index, count })
    }

    /// Returns whether the run at this plan index belongs to the shard. Runs are assigned round-robin to spread
    /// expensive points across shards.
    #[must_use]
    pub fn contains(self, run_index: usize) -> bool {
        run_index as u64 % u64::from(self.count) == u64::from(self.index - 1)
    }

    /// Detects the shard from `STORMGLASS_SHARD`, or else from the first supported scheduler whose variables are set.
    /// `shards` supplies the shard count if the scheduler does not.
    ///
    /// # Errors
    /// Fails if no variable identifies the shard, or if two sources conflict.
    pub fn auto(environment: Environment<'_>, shards: Option<u32>) -> Result<Shard, String> {
        if let Some(text) = environment("STORMGLASS_SHARD") {
            let shard: Shard = text
                .parse()
                .map_err(|error| format!("STORMGLASS_SHARD: {error}"))?;
            return check_shard_count("STORMGLASS_SHARD", shard, shards);
        }
        let mut found: Option<(&BatchScheduler, Shard)> = None;
        for scheduler in &SCHEDULERS {
            let Some(shard) = scheduler.shard(environment, shards, found.is_some())? else {
                continue;
            };
            match found {
                None => found = Some((scheduler, shard)),
                // Ignore a single MPI rank, which `srun` starts inside an array task.
                Some((first, other)) if shard != other && shard.count > 1 && other.count > 1 => {
                    return Err(format!(
                        "{} specifies shard {other}, but {} specifies shard {shard} (set STORMGLASS_SHARD=i/n to override)",
                        first.index, scheduler.index
                    ));
                }
                Some((_, other)) if other.count == 1 && shard.count > 1 => {
                    found = Some((scheduler, shard));
                }
                Some(_) => {}
            }
        }
        found.map(|(_, shard)| shard).ok_or_else(|| {
            let names: Vec<&str> = SCHEDULERS.iter().map(|scheduler| scheduler.index).collect();
            format!(
                "cannot determine the shard: none of STORMGLASS_SHARD, {} is set",
                names.join(", ")
            )
        })
    }
}

fn check_shard_count(variable: &str, shard: Shard, shards: Option<u32>) -> Result<Shard, String> {
    match shards {
        Some(shards) if shards != shard.count => Err(format!(
            "{variable} specifies {} shards, but --shards specifies {shards}",
            shard.count
        )),
        _ => Ok(shard),
    }
}

impl BatchScheduler {
    fn shard(
        &self,
        environment: Environment<'_>,
        shards: Option<u32>,
        already_detected: bool,
    ) -> Result<Option<Shard>, String> {
        // Grid Engine sets the variable to "undefined" for non-array jobs.
        let Some(text) = environment(self.index).filter(|text| text != "undefined") else {
            return Ok(None);
        };
        let number = |name: &str, text: &str| -> Result<u32, String> {
            let parsed = text.trim().parse();
            parsed.map_err(|_| format!("{name} is `{text}`, which is not a task index"))
        };
        let variable = |name: Option<&str>| -> Result<Option<u32>, String> {
            let set = name.and_then(|name| Some((name, environment(name)?)));
            set.filter(|(_, text)| text != "undefined")
                .map(|(name, text)| number(name, &text))
                .transpose()
        };
        let task = number(self.index, &text)?;
        let first = variable(self.first)?.unwrap_or(self.base);
        let step = variable(self.step)?.unwrap_or(1).max(1);
        let reported_count = match self.size {
            TaskCount::Count(name) => variable(Some(name))?,
            TaskCount::Last(name) => {
                variable(Some(name))?.map(|last| last.saturating_sub(first) / step + 1)
            }
            TaskCount::Unknown => None,
        };
        let Some(count) = reported_count.or(shards) else {
            return Err(format!(
                "{} provides the task index ({task}) but not the task count: add `--shards n`",
                self.name
            ));
        };
        let from_first = task.checked_sub(first).filter(|offset| offset % step == 0);
        let shard = from_first
            .and_then(|offset| Shard::new(offset / step + 1, count).ok())
            .ok_or_else(|| {
                format!(
                    "{} is {task}, which is not one of {count} tasks numbered from {first} in steps of {step} (use \
                        `--shard i/n` to set the shard explicitly)",
                    self.index
                )
            })?;
        if count == 1 && already_detected {
            return Ok(Some(shard));
        }
        check_shard_count(self.index, shard, shards).map(Some)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Environment variables, the value of `--shards`, and the expected result.
    type Case<'a> = (&'a [(&'a str, &'a str)], Option<u32>, &'a str);

    fn auto(variables: &[(&str, &str)], shards: Option<u32>) -> Result<String, String> {
        let environment = |name: &str| {
            let found = variables.iter().find(|(known, _)| *known == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        Shard::auto(&environment, shards).map(|shard| shard.to_string())
    }

    #[test]
    fn detects_shard_for_every_scheduler() {
        let slurm = [
            ("SLURM_ARRAY_TASK_ID", "12"),
            ("SLURM_ARRAY_TASK_MIN", "10"),
            ("SLURM_ARRAY_TASK_COUNT", "8"),
        ];
        let stepped = [
            ("SLURM_ARRAY_TASK_ID", "9"),
            ("SLURM_ARRAY_TASK_MIN", "1"),
            ("SLURM_ARRAY_TASK_STEP", "4"),
            ("SLURM_ARRAY_TASK_COUNT", "4"),
        ];
        let sge = [("SGE_TASK_ID", "3"), ("SGE_TASK_LAST", "8")];
        let sge_stepped = [
            ("SGE_TASK_ID", "6"),
            ("SGE_TASK_FIRST", "2"),
            ("SGE_TASK_LAST", "10"),
            ("SGE_TASK_STEPSIZE", "2"),
        ];
        let mpi = [("OMPI_COMM_WORLD_RANK", "0"), ("OMPI_COMM_WORLD_SIZE", "8")];
        let pmi = [("PMI_RANK", "7"), ("PMI_SIZE", "8")];
        let table: [Case<'_>; 12] = [
            (&[("STORMGLASS_SHARD", "3/8")], None, "3/8"),
            (&slurm, None, "3/8"),
            (&slurm, Some(8), "3/8"),
            (&stepped, None, "3/4"),
            (&[("HQ_TASK_ID", "3")], Some(8), "3/8"),
            (&[("JOB_COMPLETION_INDEX", "0")], Some(8), "1/8"),
            (&[("PBS_ARRAY_INDEX", "8")], Some(8), "8/8"),
            (&sge, None, "3/8"),
            (&sge_stepped, None, "3/5"),
            (&mpi, None, "1/8"),
            (&pmi, None, "8/8"),
            (
                &[
                    ("SGE_TASK_ID", "undefined"),
                    ("PMI_RANK", "1"),
                    ("PMI_SIZE", "2"),
                ],
                None,
                "2/2",
            ),
        ];
        for (variables, shards, expected) in table {
            assert_eq!(
                auto(variables, shards),
                Ok(expected.to_owned()),
                "{variables:?}"
            );
        }
    }

    #[test]
    fn single_mpi_rank_in_array_task_is_not_a_conflict() {
        let both = [
            ("SLURM_ARRAY_TASK_ID", "2"),
            ("SLURM_ARRAY_TASK_MIN", "1"),
            ("SLURM_ARRAY_TASK_COUNT", "4"),
            ("PMI_RANK", "0"),
            ("PMI_SIZE", "1"),
        ];
        assert_eq!(auto(&both, None), Ok("2/4".to_owned()));
        let overruled = [("STORMGLASS_SHARD", "1/2"), ("HQ_TASK_ID", "9")];
        assert_eq!(auto(&overruled, None), Ok("1/2".to_owned()));
    }

    #[test]
    fn rejects_conflicting_or_incomplete_variables() {
        let slurm = |id: &'static str| {
            [
                ("SLURM_ARRAY_TASK_ID", id),
                ("SLURM_ARRAY_TASK_MIN", "1"),
                ("SLURM_ARRAY_TASK_COUNT", "4"),
            ]
        };
        let mut mixed = slurm("2").to_vec();
        mixed.extend([("OMPI_COMM_WORLD_RANK", "0"), ("OMPI_COMM_WORLD_SIZE", "8")]);
        let (two, seven) = (slurm("2"), slurm("7"));
        let table: [Case<'_>; 9] = [
            (&[], None, "cannot determine the shard"),
            (&[("HQ_TASK_ID", "3")], None, "add `--shards n`"),
            (
                &[("HQ_TASK_ID", "0")],
                Some(8),
                "not one of 8 tasks numbered from 1",
            ),
            (&[("HQ_TASK_ID", "x")], Some(8), "not a task index"),
            (&[("STORMGLASS_SHARD", "9/8")], None, "no shard 9 of 8"),
            (
                &[("STORMGLASS_SHARD", "3/8")],
                Some(4),
                "--shards specifies 4",
            ),
            (
                &two,
                Some(8),
                "specifies 4 shards, but --shards specifies 8",
            ),
            (&seven, None, "not one of 4 tasks"),
            (&mixed, None, "set STORMGLASS_SHARD=i/n to override"),
        ];
        for (variables, shards, expected) in table {
            let error = auto(variables, shards).unwrap_err();
            assert!(error.contains(expected), "{variables:?}: {error}");
        }
    }

    #[test]
    fn each_run_belongs_to_exactly_one_shard() {
        for count in 1..6 {
            for run_index in 0..50 {
                let owners = (1..=count)
                    .filter(|index| Shard::new(*index, count).unwrap().contains(run_index));
                assert_eq!(owners.count(), 1);
            }
        }
    }
}
