//! Checks that involve several jobs: duplicate names, `after` dependencies and shared locks.

mod collisions;
mod inheritance;
mod joins;
mod lock_names;
mod same_host;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use petgraph::algo::kosaraju_scc;
use petgraph::graph::{DiGraph, NodeIndex};

pub use self::joins::JOINS_COUNT_FROM;
pub(crate) use self::lock_names::LockNames;
use super::document::{Located, Location};
use super::job_keys::parameters::RawParameter;
use super::problem::{Problem, Problems};
use super::raw_job::{JobTable, RawJob};
use crate::fleet::HostPattern;
use crate::job::{JobName, RunOn};
use crate::lock::Resource;
use crate::text::spelling::closest_match;

/// Limits how many unknown names get a suggestion, because each is compared with every job.
const MAX_SUGGESTIONS: usize = 20;
/// Limits how many unused `[locks.NAME]` tables are compared with every lock.
const MAX_UNUSED_LOCKS: usize = 100;
/// Limits how many jobs a message lists.
const MAX_LISTED: usize = 8;

/// All jobs read so far. Jobs in rejected files are included, so that one mistake does not also cause "unknown job"
/// problems in other files.
#[derive(Debug, Default)]
pub struct JobIndex {
    jobs: BTreeMap<JobName, Entry>,
}

#[derive(Debug)]
struct Entry {
    location: Location,
    /// The position in reading order.
    order: usize,
    enabled: bool,
    /// `None` if the value is invalid.
    run_on: Option<RunOn>,
    upstream: Vec<Located<JobName>>,
    /// Set only if the job names a lock.
    lock: Option<Located<Resource>>,
    runs_offline: bool,
    has_cluster_lock: bool,
    is_on_same_host: bool,
    /// Empty if any host may run the job.
    hosts: Vec<HostPattern>,
    /// `None` if the value is invalid.
    parameters: Option<Vec<RawParameter>>,
    /// False if the parameters come from `[defaults]`.
    has_own_parameters: bool,
}

impl Entry {
    fn has_host_lock(&self) -> bool {
        self.run_on == Some(RunOn::Every) && !self.has_cluster_lock
    }
}

impl JobIndex {
    /// Records a job. Of two jobs with the same name the later one is rejected, so that a stray copy of a file does not
    /// disable the original.
    pub fn add(&mut self, job: &JobTable, keys: &RawJob) -> Option<Problem> {
        if let Some(first) = self.jobs.get(&job.name) {
            let message = format!("A job with this name is already defined at `{}`.", first.location.file_and_line());
            return Some(job.location.problem(message, "Rename or remove one of them."));
        }
        let (run_on, parameters) = (&keys.placement.run_on, &keys.process.parameters);
        let entry = Entry {
            location: job.location.clone(),
            order: self.jobs.len(),
            enabled: keys.enabled.value_or(true),
            run_on: (!run_on.is_invalid()).then(|| run_on.value_or(RunOn::One)),
            upstream: keys.schedule.upstream().to_vec(),
            lock: keys.lock.located().cloned(),
            runs_offline: keys.placement.runs_offline(),
            has_cluster_lock: keys.placement.has_cluster_lock(),
            is_on_same_host: keys.placement.follows_host(true),
            hosts: keys.placement.hosts.value_or(Vec::new()),
            parameters: (!parameters.is_invalid()).then(|| parameters.value_or(Vec::new())),
            has_own_parameters: !job.keys.process.parameters.is_absent(),
        };
        self.jobs.insert(job.name.clone(), entry);
        None
    }

    pub fn is_empty(&self) -> bool {
        self.jobs.is_empty()
    }

    /// Returns all conflicts between jobs. Unknown names in `after` are reported only if `all_files_parsed`.
    pub fn problems(&self, all_files_parsed: bool) -> Vec<Problem> {
        let mut unknown = BTreeMap::new();
        let mut problems = Problems::default();
        problems.extend(self.cycles());
        problems.extend(self.lock_conflicts());
        problems.extend(self.inheritance_problems());
        problems.extend(self.same_host_problems());
        for (job, entry, upstream) in self.edges() {
            if upstream.value == *job {
                let message = format!("Job {job} cannot run after itself.");
                problems.push(upstream.location.problem(message, "Remove it from `after`.").cross_key());
            } else if let Some(other) = self.jobs.get(&upstream.value) {
                problems.extend(run_on_mismatch(job, entry, upstream, other));
            } else if all_files_parsed {
                let suggested = unknown.len() < MAX_SUGGESTIONS;
                let others = self.jobs.keys().filter(|other| *other != job).map(JobName::as_str);
                let nearest = || if suggested { closest_match(upstream.value.as_str(), others) } else { None };
                let remedy: &String = unknown.entry(&upstream.value).or_insert_with(|| match nearest() {
                    Some(near) => format!("Did you mean {near:?}?"),
                    None => "Define the job, or correct the name.".to_owned(),
                });
                problems.push(upstream.location.problem("No job has this name.", remedy).cross_key());
            }
        }
        problems.into_vec()
    }

    /// Rejects a job that relies on the database lock but shares it with a job that runs without the database.
    fn lock_conflicts(&self) -> Vec<Problem> {
        let per_host = || self.jobs.iter().filter(|(_, entry)| entry.has_host_lock());
        let locks = || per_host().filter_map(|(job, entry)| Some((job, entry, entry.lock.as_ref()?)));
        let offline: BTreeMap<_, _> = locks()
            .filter(|(_, entry, _)| entry.runs_offline)
            .map(|(job, _, lock)| (&lock.value, (job, &lock.location)))
            .collect();
        let conflicts = locks().filter(|(_, entry, _)| !entry.runs_offline).filter_map(|(job, _, lock)| {
            let (other, defined_at) = offline.get(&lock.value)?;
            let defined_at = defined_at.relative_to(&lock.location);
            let message = format!(
                "Job {other} ({defined_at}) uses the same lock and runs while the database is unreachable, but job \
                 {job} does not."
            );
            let remedy = "Give both jobs the same `when_unreachable`, or use separate locks.";
            Some(lock.location.problem(message, remedy).cross_key())
        });
        conflicts.collect()
    }

    /// Warns about enabled jobs that run after a disabled job.
    pub fn warnings(&self) -> impl Iterator<Item = Problem> {
        let disabled = |upstream: &Located<JobName>| self.jobs.get(&upstream.value).filter(|other| !other.enabled);
        self.edges().filter(|(_, entry, _)| entry.enabled).filter_map(move |(job, _, upstream)| {
            let defined_at = disabled(upstream)?.location.relative_to(&upstream.location);
            let message =
                format!("Job {} ({defined_at}) is disabled, so job {job} never runs automatically.", upstream.value);
            Some(upstream.location.problem(message, "Enable the upstream job, or disable this job too."))
        })
    }

    /// Warns about each `[locks.NAME]` table that no job uses and whose name resembles a lock that has no table. Other
    /// unused tables may be meant for commands.
    pub fn unused_lock_warnings(&self, tables: &BTreeMap<String, Location>) -> Vec<Problem> {
        let used: BTreeSet<&str> =
            self.jobs.values().filter_map(|job| Some(job.lock.as_ref()?.value.as_str())).collect();
        let candidates = || used.iter().copied().filter(|lock| !tables.contains_key(*lock));
        let unused = tables.iter().filter(|(name, _)| !used.contains(name.as_str())).take(MAX_UNUSED_LOCKS);
        let warnings = unused.filter_map(|(name, location)| {
            let near = closest_match(name, candidates())?;
            let message = format!("No job uses this lock, so its slots do not apply to the jobs with lock {near:?}.");
            Some(location.problem(message, format!("Did you mean {near:?}?")))
        });
        warnings.collect()
    }

    /// Yields each job once for every entry in its `after`.
    fn edges(&self) -> impl Iterator<Item = (&JobName, &Entry, &Located<JobName>)> {
        self.jobs.iter().flat_map(|(job, entry)| entry.upstream.iter().map(move |upstream| (job, entry, upstream)))
    }

    /// Returns one problem for each group of mutually dependent jobs.
    fn cycles(&self) -> Vec<Problem> {
        if self.edges().next().is_none() {
            return Vec::new();
        }
        let mut jobs: Vec<(&JobName, &Entry)> = self.jobs.iter().collect();
        jobs.sort_by_key(|(_, entry)| entry.order);
        let known = |upstream: &Located<JobName>| self.jobs.get(&upstream.value).map(|entry| entry.order);
        let upstream: Vec<Vec<usize>> =
            jobs.iter().map(|(_, entry)| entry.upstream.iter().filter_map(known).collect()).collect();
        let cycles = find_cycles(&upstream).into_iter();
        cycles.filter_map(|cycle| cycle_problem(&cycle.into_iter().map(|at| jobs[at]).collect::<Vec<_>>())).collect()
    }
}

/// Dependent jobs need the same `run_on`. Otherwise it is undefined which host's success counts.
fn run_on_mismatch(job: &JobName, entry: &Entry, upstream: &Located<JobName>, other: &Entry) -> Option<Problem> {
    let (own, others) = (entry.run_on?, other.run_on?);
    let describe = |run_on| match run_on {
        RunOn::One => "one host",
        RunOn::Every => "every host",
    };
    (own != others).then(|| {
        let defined_at = other.location.relative_to(&upstream.location);
        let (own, others) = (describe(own), describe(others));
        let message = format!("Job {} ({defined_at}) runs on {others}, but job {job} runs on {own}.", upstream.value);
        upstream.location.problem(message, "Give both jobs the same `run_on`.").cross_key()
    })
}

/// Reports a cycle at the job that was read last. Each job runs after the next one, and the last after the first.
fn cycle_problem(cycle: &[(&JobName, &Entry)]) -> Option<Problem> {
    let last = (0..cycle.len()).max_by_key(|at| cycle[*at].1.order)?;
    let names: Vec<&str> = (0..=cycle.len()).map(|n| cycle[(last + n) % cycle.len()].0.as_str()).collect();
    let next = cycle[(last + 1) % cycle.len()].0;
    let location = &cycle[last].1.upstream.iter().find(|upstream| upstream.value == *next)?.location;
    let message = if names.len() > MAX_LISTED {
        format!("These {} jobs form a dependency cycle: {} after ...", cycle.len(), names[..MAX_LISTED].join(" after "))
    } else {
        format!("These jobs form a dependency cycle: {}.", names.join(" after "))
    };
    Some(location.problem(message, "Remove one of these dependencies from `after`.").cross_key())
}

/// Returns one cycle from each strongly connected component, ordered by the component's lowest node. `edges[n]` lists
/// the successors of node `n`. Self-loops are ignored.
fn find_cycles(edges: &[Vec<usize>]) -> Vec<Vec<usize>> {
    let pairs = edges.iter().enumerate().flat_map(|(from, targets)| targets.iter().map(move |to| (from, *to)));
    // Unlike `tarjan_scc`, this does not recurse, so a long dependency chain cannot overflow the stack.
    let components = kosaraju_scc(&DiGraph::<(), (), usize>::from_edges(pairs));
    let cyclic = components.into_iter().filter(|nodes| nodes.len() > 1);
    let mut cyclic: Vec<BTreeSet<_>> = cyclic.map(|nodes| nodes.into_iter().map(NodeIndex::index).collect()).collect();
    cyclic.sort();
    cyclic.iter().filter_map(|component| cycle_in(component, edges)).collect()
}

/// Follows edges inside `component` until a node repeats. Every node has such an edge, so one must repeat.
fn cycle_in(component: &BTreeSet<usize>, edges: &[Vec<usize>]) -> Option<Vec<usize>> {
    let (mut path, mut positions) = (Vec::new(), HashMap::new());
    let mut node = *component.first()?;
    loop {
        if let Some(start) = positions.insert(node, path.len()) {
            return Some(path.split_off(start));
        }
        path.push(node);
        node = edges[node].iter().copied().find(|to| *to != node && component.contains(to))?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sorted(next: &[&[usize]]) -> Vec<Vec<usize>> {
        let next: Vec<Vec<usize>> = next.iter().map(|to| to.to_vec()).collect();
        let mut found = find_cycles(&next);
        found.iter_mut().for_each(|cycle| cycle.sort_unstable());
        found.sort();
        found
    }

    #[test]
    fn finds_one_cycle_per_component() {
        assert_eq!(sorted(&[&[1], &[2], &[1], &[0, 1]]), [[1, 2]]);
        assert_eq!(sorted(&[&[1, 3], &[2], &[1], &[0]]), [[0, 3], [1, 2]], "an edge between two cycles");
        assert_eq!(sorted(&[&[1], &[], &[0, 1]]), Vec::<Vec<usize>>::new());
        assert_eq!(sorted(&[&[0, 1], &[]]), Vec::<Vec<usize>>::new(), "a self-loop");
        assert_eq!(sorted(&[&[0, 1], &[0]]), [[0, 1]]);
    }

    #[test]
    fn a_cycle_follows_its_edges() {
        assert_eq!(find_cycles(&[vec![2], vec![0], vec![1]]), [[0, 2, 1]]);
    }

    #[test]
    fn cycles_are_ordered_by_their_lowest_node() {
        assert_eq!(find_cycles(&[vec![1, 3], vec![2], vec![1], vec![0]]), [[0, 3], [1, 2]]);
        assert_eq!(find_cycles(&[vec![3], vec![2, 0], vec![1], vec![0]]), [[0, 3], [1, 2]]);
    }

    #[test]
    fn a_long_chain_does_not_overflow_the_stack() {
        const LONG: usize = 100_000;
        let mut next: Vec<Vec<usize>> = (0..LONG).map(|node| if node == 0 { vec![] } else { vec![node - 1] }).collect();
        assert!(find_cycles(&next).is_empty());
        next[0].push(LONG - 1);
        assert_eq!(find_cycles(&next).len(), 1);
    }
}
