//! Sweep sharding, and shard detection from the environment variables of batch schedulers.

use std::str::FromStr;

use derive_more::Display;

/// Shard `index` of `count`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display)]
#[display("{index}/{count}")]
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
    index_variable: &'static str,
    /// Variable that holds the first task number, if that is configurable.
    first_task_variable: Option<&'static str>,
    /// Default first task number.
    default_first_task: u32,
    step_variable: Option<&'static str>,
    task_count: TaskCount,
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
        index_variable: "SLURM_ARRAY_TASK_ID",
        first_task_variable: Some("SLURM_ARRAY_TASK_MIN"),
        default_first_task: 1,
        step_variable: Some("SLURM_ARRAY_TASK_STEP"),
        task_count: TaskCount::Count("SLURM_ARRAY_TASK_COUNT"),
    },
    BatchScheduler {
        name: "HyperQueue",
        index_variable: "HQ_TASK_ID",
        first_task_variable: None,
        default_first_task: 1,
        step_variable: None,
        task_count: TaskCount::Unknown,
    },
    BatchScheduler {
        name: "Kubernetes",
        index_variable: "JOB_COMPLETION_INDEX",
        first_task_variable: None,
        default_first_task: 0,
        step_variable: None,
        task_count: TaskCount::Unknown,
    },
    BatchScheduler {
        name: "PBS",
        index_variable: "PBS_ARRAY_INDEX",
        first_task_variable: None,
        default_first_task: 1,
        step_variable: None,
        task_count: TaskCount::Unknown,
    },
    BatchScheduler {
        name: "Grid Engine",
        index_variable: "SGE_TASK_ID",
        first_task_variable: Some("SGE_TASK_FIRST"),
        default_first_task: 1,
        step_variable: Some("SGE_TASK_STEPSIZE"),
        task_count: TaskCount::Last("SGE_TASK_LAST"),
    },
    BatchScheduler {
        name: "OpenMPI",
        index_variable: "OMPI_COMM_WORLD_RANK",
        first_task_variable: None,
        default_first_task: 0,
        step_variable: None,
        task_count: TaskCount::Count("OMPI_COMM_WORLD_SIZE"),
    },
    BatchScheduler {
        name: "PMI",
        index_variable: "PMI_RANK",
        first_task_variable: None,
        default_first_task: 0,
        step_variable: None,
        task_count: TaskCount::Count("PMI_SIZE"),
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

    /// Returns whether the run at this plan index belongs to the shard. Runs are assigned
    /// round-robin to spread expensive points across shards.
    #[must_use]
    pub fn contains(self, run_index: usize) -> bool {
        run_index as u64 % u64::from(self.count) == u64::from(self.index - 1)
    }

    /// Detects the shard from `STORMGLASS_SHARD`. If that variable is not set, uses the first
    /// supported scheduler whose variables are set. `shards` supplies the shard count if the
    /// scheduler does not, or if only some tasks of an array were submitted.
    ///
    /// # Errors
    /// Fails if no variable identifies the shard, or if two sources conflict.
    pub fn detect(environment: Environment<'_>, shards: Option<u32>) -> Result<Shard, String> {
        if let Some(text) = environment("STORMGLASS_SHARD") {
            let shard: Shard =
                text.parse().map_err(|error| format!("STORMGLASS_SHARD: {error}"))?;
            return check_shard_count("STORMGLASS_SHARD", shard, shards);
        }
        let mut found: Option<(&BatchScheduler, Shard)> = None;
        for scheduler in &SCHEDULERS {
            let Some(shard) = scheduler.shard(environment, shards, found.is_some())? else {
                continue;
            };
            match found {
                None => found = Some((scheduler, shard)),
                // A count of 1 is not a conflict, because `srun` starts a single MPI rank inside
                // each array task.
                Some((first, other)) if shard != other && shard.count > 1 && other.count > 1 => {
                    return Err(format!(
                        "{} specifies shard {other}, but {} specifies shard {shard} (set \
                         STORMGLASS_SHARD=i/n to override)",
                        first.index_variable, scheduler.index_variable
                    ));
                }
                Some((_, other)) if other.count == 1 && shard.count > 1 => {
                    found = Some((scheduler, shard));
                }
                Some(_) => {}
            }
        }
        found.map(|(_, shard)| shard).ok_or_else(|| {
            let names: Vec<&str> =
                SCHEDULERS.iter().map(|scheduler| scheduler.index_variable).collect();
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
        let Some(text) = environment(self.index_variable).filter(|text| text != "undefined") else {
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
        let task = number(self.index_variable, &text)?;
        let first = variable(self.first_task_variable)?.unwrap_or(self.default_first_task);
        let step = variable(self.step_variable)?.unwrap_or(1).max(1);
        let reported_count = match self.task_count {
            TaskCount::Count(name) => variable(Some(name))?,
            TaskCount::Last(name) => {
                variable(Some(name))?.map(|last| last.saturating_sub(first) / step + 1)
            }
            TaskCount::Unknown => None,
        };
        // An array with fewer tasks than shards repeats some tasks of an earlier one. Its variables
        // describe only those, so the shard must follow from the task's number alone.
        if let Some((tasks, shards)) = reported_count.zip(shards)
            && self.first_task_variable.is_some()
            && (tasks < shards || tasks == shards && step == 1)
        {
            let remainder = task.checked_rem(shards).filter(|remainder| *remainder > 0);
            return Shard::new(remainder.unwrap_or(shards), shards).map(Some);
        }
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
                    "{} is {task}, which is not one of {count} tasks numbered from {first} in \
                     steps of {step} (use `--shard i/n` to set the shard explicitly)",
                    self.index_variable
                )
            })?;
        if count == 1 && already_detected {
            return Ok(Some(shard));
        }
        check_shard_count(self.index_variable, shard, shards).map(Some)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Environment variables, the value of `--shards`, and the expected result.
    type Case<'a> = (&'a [(&'a str, &'a str)], Option<u32>, &'a str);

    fn detect_shard(variables: &[(&str, &str)], shards: Option<u32>) -> Result<String, String> {
        let environment = |name: &str| {
            let found = variables.iter().find(|(known, _)| *known == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        Shard::detect(&environment, shards).map(|shard| shard.to_string())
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
            (&slurm, Some(8), "4/8"),
            (&stepped, None, "3/4"),
            (&[("HQ_TASK_ID", "3")], Some(8), "3/8"),
            (&[("JOB_COMPLETION_INDEX", "0")], Some(8), "1/8"),
            (&[("PBS_ARRAY_INDEX", "8")], Some(8), "8/8"),
            (&sge, None, "3/8"),
            (&sge_stepped, None, "3/5"),
            (&mpi, None, "1/8"),
            (&pmi, None, "8/8"),
            (&[("SGE_TASK_ID", "undefined"), ("PMI_RANK", "1"), ("PMI_SIZE", "2")], None, "2/2"),
        ];
        for (variables, shards, expected) in table {
            assert_eq!(detect_shard(variables, shards), Ok(expected.to_owned()), "{variables:?}");
        }
    }

    #[test]
    fn resubmitted_tasks_run_their_own_shards() {
        const SHARDS: u32 = 8;
        for (base, subset) in
            (0..2).flat_map(|base| (1_u32..1 << SHARDS).map(move |set| (base, set)))
        {
            let offsets = (0..SHARDS).filter(|offset| subset >> offset & 1 == 1);
            let tasks = Vec::from_iter(offsets.map(|offset| base + offset));
            // Slurm reports the distance of the first two tasks as the step.
            let step = tasks.get(1).map_or(1, |second| second - tasks[0]).to_string();
            let first = tasks[0].to_string();
            let count = tasks.len().to_string();
            for task in tasks.iter().map(u32::to_string) {
                let slurm = [
                    ("SLURM_ARRAY_TASK_ID", task.as_str()),
                    ("SLURM_ARRAY_TASK_MIN", &first),
                    ("SLURM_ARRAY_TASK_STEP", &step),
                    ("SLURM_ARRAY_TASK_COUNT", &count),
                ];
                assert_eq!(
                    detect_shard(&slurm, Some(SHARDS)),
                    Ok(format!("{}/8", if task == "0" { "8" } else { &task })),
                    "{slurm:?}"
                );
            }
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
        assert_eq!(detect_shard(&both, None), Ok("2/4".to_owned()));
        let overridden = [("STORMGLASS_SHARD", "1/2"), ("HQ_TASK_ID", "9")];
        assert_eq!(detect_shard(&overridden, None), Ok("1/2".to_owned()));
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
        let two = slurm("2");
        let seven = slurm("7");
        let table: [Case<'_>; 9] = [
            (&[], None, "cannot determine the shard"),
            (&[("HQ_TASK_ID", "3")], None, "add `--shards n`"),
            (&[("HQ_TASK_ID", "0")], Some(8), "not one of 8 tasks numbered from 1"),
            (&[("HQ_TASK_ID", "x")], Some(8), "not a task index"),
            (&[("STORMGLASS_SHARD", "9/8")], None, "no shard 9 of 8"),
            (&[("STORMGLASS_SHARD", "3/8")], Some(4), "--shards specifies 4"),
            (&two, Some(3), "specifies 4 shards, but --shards specifies 3"),
            (&seven, None, "not one of 4 tasks"),
            (&mixed, None, "set STORMGLASS_SHARD=i/n to override"),
        ];
        for (variables, shards, expected) in table {
            let error = detect_shard(variables, shards).unwrap_err();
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
