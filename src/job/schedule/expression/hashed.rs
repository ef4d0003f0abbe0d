//! Resolves `H`, which spreads jobs over a range by hashing the job name separately for each field.

use std::hash::Hasher;

use siphasher::sip::SipHasher13;

use super::field::Field;
use super::item::{StepRange, parse_range, split_step};
use crate::job::JobName;
use crate::job::schedule::FieldProblem;

/// Changing these keys would move every job that uses `H`.
const KEYS: (u64, u64) = (0x7363_6865_6475_6c65, 0x0000_6372_6f6e_6c61);

/// Parses `H`, `H(a-b)`, `H/n` or `H(a-b)/n`. Returns `None` for any other item.
pub fn parse_hashed(field: Field, item: &str, job: Option<&JobName>) -> Result<Option<StepRange>, FieldProblem> {
    let Some(rest) = item.strip_prefix(['H', 'h']) else { return Ok(None) };
    if !(rest.is_empty() || rest.starts_with(['/', '(', '-'])) {
        return Ok(None);
    }
    if field == Field::Year {
        return Err(FieldProblem::HashedYear);
    }
    let (range, step) = split_step(rest)?;
    let (first, last) = parse_hash_range(field, range)?;
    let Some(job) = job else { return Err(FieldProblem::HashedWithoutJob) };
    let hash = hash_of(job, field);
    let modulo = |size: u16| u16::try_from(hash % u64::from(size)).expect("the remainder is less than a u16 divisor");
    let size = last - first + 1;
    match step {
        None => {
            let value = first + modulo(size);
            Ok(Some(StepRange { first: value, last: value, step: 1 }))
        }
        Some(step) if step > size => Err(FieldProblem::HashedStep { step, first, last }),
        Some(step) => Ok(Some(StepRange { first: first + modulo(step), last, step })),
    }
}

/// Parses the range in parentheses, or returns the field's default range for `H`.
fn parse_hash_range(field: Field, text: &str) -> Result<(u16, u16), FieldProblem> {
    if text.is_empty() {
        return Ok(match field {
            // Every month has these days.
            Field::DayOfMonth => (1, 28),
            Field::DayOfWeek => (0, 6),
            _ => (field.least(), field.greatest()),
        });
    }
    let range = text.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
    let (first, last) = range.and_then(|range| range.split_once('-')).ok_or(FieldProblem::HashedRange)?;
    parse_range(field, first, last, 1).map_err(|problem| match problem {
        FieldProblem::Backwards { .. } | FieldProblem::Range { .. } => FieldProblem::HashedRange,
        other => other,
    })
}

fn hash_of(job: &JobName, field: Field) -> u64 {
    let mut hasher = SipHasher13::new_with_keys(KEYS.0, KEYS.1);
    hasher.write(job.as_str().as_bytes());
    // This byte cannot occur in UTF-8, so it separates the job name from the field name.
    hasher.write(&[0xff]);
    hasher.write(match field {
        Field::Second => b"second".as_slice(),
        Field::Minute => b"minute",
        Field::Hour => b"hour",
        Field::DayOfMonth => b"day",
        Field::Month => b"month",
        Field::DayOfWeek => b"weekday",
        Field::Year => b"year",
    });
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIELDS: [Field; 6] =
        [Field::Second, Field::Minute, Field::Hour, Field::DayOfMonth, Field::Month, Field::DayOfWeek];

    fn name(text: &str) -> JobName {
        JobName::new(text).unwrap()
    }

    fn resolve(field: Field, item: &str, job: &JobName) -> (u16, u16, u16) {
        let StepRange { first, last, step } = parse_hashed(field, item, Some(job)).unwrap().expect("a hashed item");
        (first, last, step)
    }

    #[test]
    fn values_are_the_same_on_all_hosts_and_in_all_versions() {
        let values = |job: &str| FIELDS.map(|field| resolve(field, "H", &name(job)).0);
        assert_eq!(values("nightly-backup"), [13, 51, 2, 8, 3, 6], "never change them");
        assert_eq!(values("reports"), [29, 5, 17, 4, 1, 2], "never change them");
        let steps = |job: &str| resolve(Field::Minute, "H/15", &name(job));
        assert_eq!([steps("nightly-backup"), steps("reports")], [(6, 59, 15), (5, 59, 15)], "never change them");
    }

    #[test]
    fn a_thousand_names_spread_evenly_over_every_range() {
        for (field, item, first, last) in [
            (Field::Second, "H", 0, 59),
            (Field::Minute, "H", 0, 59),
            (Field::Hour, "H", 0, 23),
            (Field::DayOfMonth, "H", 1, 28),
            (Field::Month, "H", 1, 12),
            (Field::DayOfWeek, "H", 0, 6),
            (Field::Minute, "H(0-29)", 0, 29),
            (Field::Minute, "H/15", 0, 14),
            (Field::DayOfWeek, "H(MON-FRI)", 1, 5),
            (Field::Hour, "h(20-23)/2", 20, 21),
        ] {
            let mut counts = vec![0_u32; usize::from(last - first) + 1];
            for job in 0..1_000 {
                counts[usize::from(resolve(field, item, &name(&format!("job-{job}"))).0 - first)] += 1;
            }
            // Five standard deviations around the mean.
            let mean = 1_000.0 / f64::from(last - first + 1);
            let even = |count: &u32| (f64::from(*count) - mean).abs() < 5.0 * mean.sqrt();
            assert!(counts.iter().all(even), "{field} {item}: {counts:?}");
        }
    }

    #[test]
    fn fields_are_hashed_independently() {
        let equal = |job: &u32| {
            let job = name(&format!("job-{job}"));
            resolve(Field::Minute, "H", &job).0 == resolve(Field::Second, "H", &job).0
        };
        let count = (0..1_000).filter(equal).count();
        assert!((3..40).contains(&count), "{count} of 1000 jobs, where 17 are expected");
    }

    #[test]
    fn steps_start_at_the_hashed_offset_and_stay_in_range() {
        for job in 0..100 {
            let job = name(&format!("job-{job}"));
            let (first, last, step) = resolve(Field::Hour, "H(8-18)/4", &job);
            assert!((8..12).contains(&first) && (last, step) == (18, 4));
            assert_eq!(resolve(Field::DayOfMonth, "H/14", &job).1, 28, "twice a month, in every month");
        }
        assert!(parse_hashed(Field::Hour, "H/24", Some(&name("job"))).is_ok());
    }

    #[test]
    fn ignores_other_items() {
        assert_eq!(parse_hashed(Field::Month, "HMM", None), Ok(None));
        assert_eq!(parse_hashed(Field::Minute, "5", None), Ok(None));
    }
}
