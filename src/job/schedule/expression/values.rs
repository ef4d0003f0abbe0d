//! Parses one field into the set of values that it matches.

use super::item::{Item, StepRange, parse_item};
use super::{Field, RelativeDay};
use crate::job::JobName;
use crate::job::schedule::InvalidSchedule;

/// The values that one field matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldValues {
    field: Field,
    /// The plain numeric values. Sunday is 0.
    pub numbers: NumberSet,
    /// Sorted and without duplicates.
    pub relative: Box<[RelativeDay]>,
    /// Whether the field *starts with* `*` or is `?`. This selects AND or OR for the day fields and the default
    /// daylight saving rules, even for `*/2` and `*,5`.
    pub starred: bool,
}

impl FieldValues {
    /// Parses a comma-separated list of items.
    pub fn parse(field: Field, token: &str, job: Option<&JobName>) -> Result<Self, InvalidSchedule> {
        if token == "?" && field.is_day() {
            return Ok(Self::any(field));
        }
        let (mut numbers, mut relative) = (NumberSet::new(field.least(), []), Vec::new());
        for item in token.split(',') {
            let parsed = parse_item(field, item, job).map_err(|problem| {
                // An empty item would not show the user where the error is, so report the whole list.
                let token = if item.is_empty() { token } else { item };
                InvalidSchedule::Field { field, token: token.to_owned(), problem }
            })?;
            match parsed {
                Item::Range(StepRange { first, last, step }) => {
                    numbers.extend((first..=last).step_by(usize::from(step)).map(|number| canonical(field, number)));
                }
                Item::Relative(day) => relative.push(day),
            }
        }
        relative.sort_unstable();
        relative.dedup();
        Ok(Self { field, numbers, relative: relative.into(), starred: token.starts_with('*') })
    }

    /// Returns the equivalent of `*`.
    pub fn any(field: Field) -> Self {
        let numbers =
            NumberSet::new(field.least(), (field.least()..=field.greatest()).map(|number| canonical(field, number)));
        Self { field, numbers, relative: Box::default(), starred: true }
    }

    pub fn to_vec(&self) -> Vec<u16> {
        self.numbers.iter().collect()
    }

    pub fn is_any(&self) -> bool {
        let all = match self.field {
            Field::DayOfWeek => 7,
            field => field.greatest() - field.least() + 1,
        };
        self.numbers.len() == u32::from(all)
    }
}

/// Sunday has two numbers, 0 and 7.
fn canonical(field: Field, number: u16) -> u16 {
    if field == Field::DayOfWeek { number % 7 } else { number }
}

/// A bit set of the values of one field. Bit `n` represents `least + n`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NumberSet {
    least: u16,
    bits: [u64; Self::WORDS],
}

impl NumberSet {
    /// Enough for the largest field, which has 131 years.
    const WORDS: usize = 3;

    /// Creates a set from `numbers`, which must be in `least..least + 192`.
    pub fn new(least: u16, numbers: impl IntoIterator<Item = u16>) -> Self {
        let mut set = Self { least, bits: [0; Self::WORDS] };
        set.extend(numbers);
        set
    }

    pub fn extend(&mut self, numbers: impl IntoIterator<Item = u16>) {
        for number in numbers {
            let (word, bit) = self.position(number).expect("the number is in the field's range");
            self.bits[word] |= bit;
        }
    }

    pub fn filter(self, keep: impl FnMut(&u16) -> bool) -> Self {
        Self::new(self.least, self.iter().filter(keep))
    }

    pub fn contains(&self, number: u16) -> bool {
        self.position(number).is_some_and(|(word, bit)| self.bits[word] & bit != 0)
    }

    pub fn len(&self) -> u32 {
        self.bits.iter().map(|word| word.count_ones()).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Iterates in ascending order.
    pub fn iter(self) -> impl Iterator<Item = u16> {
        (self.least..).take(64 * Self::WORDS).filter(move |number| self.contains(*number))
    }

    /// Returns the first 64 bits.
    pub fn low_bits(&self) -> u64 {
        self.bits[0]
    }

    fn position(&self, number: u16) -> Option<(usize, u64)> {
        let index = number.checked_sub(self.least)?;
        let word = usize::from(index / 64);
        (word < Self::WORDS).then_some((word, 1 << (index % 64)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbers(field: Field, token: &str) -> Vec<u16> {
        FieldValues::parse(field, token, None).unwrap().to_vec()
    }

    #[test]
    fn a_field_is_the_union_of_its_items() {
        assert_eq!(numbers(Field::Minute, "*/20"), [0, 20, 40]);
        assert_eq!(numbers(Field::Minute, "5/15"), [5, 20, 35, 50]);
        assert_eq!(numbers(Field::Minute, "007,3-4"), [3, 4, 7]);
        assert_eq!(numbers(Field::Month, "jan-mar,Dec"), [1, 2, 3, 12]);
        assert_eq!(numbers(Field::Year, "2099/1"), [2099, 2100]);
        assert_eq!(numbers(Field::DayOfMonth, "L,3"), [3]);
    }

    #[test]
    fn both_0_and_7_are_sunday_and_a_range_may_end_on_it() {
        assert_eq!(numbers(Field::DayOfWeek, "0,7"), [0]);
        assert_eq!(numbers(Field::DayOfWeek, "1-5"), [1, 2, 3, 4, 5]);
        for token in ["FRI-SUN", "5-7", "5-0", "fri-0"] {
            assert_eq!(numbers(Field::DayOfWeek, token), [0, 5, 6], "{token}");
        }
        assert_eq!(numbers(Field::DayOfWeek, "SUN-TUE"), [0, 1, 2]);
        assert_eq!(numbers(Field::DayOfWeek, "SUN-SUN"), [0]);
    }

    #[test]
    fn is_any_does_not_depend_on_syntax() {
        for (field, token) in [
            (Field::Hour, "0-23"),
            (Field::Hour, "*/1"),
            (Field::DayOfWeek, "0-6"),
            (Field::DayOfWeek, "1-7"),
            (Field::DayOfMonth, "?"),
            (Field::Year, "1970-2100"),
            (Field::DayOfMonth, "L,1-31"),
        ] {
            assert!(FieldValues::parse(field, token, None).unwrap().is_any(), "{token}");
        }
        for (field, token) in [(Field::Hour, "0-22"), (Field::DayOfWeek, "1-6"), (Field::DayOfMonth, "1-30,L")] {
            assert!(!FieldValues::parse(field, token, None).unwrap().is_any(), "{token}");
        }
    }

    #[test]
    fn relative_days_are_deduplicated() {
        let values = FieldValues::parse(Field::DayOfMonth, "15,L,lw,L-0,3W", None).unwrap();
        let expected = [RelativeDay::BeforeLast(0), RelativeDay::NearestWorkday(3), RelativeDay::LastWorkday];
        assert_eq!((values.to_vec(), &*values.relative), (vec![15], &expected[..]));
        assert!(!values.starred);
    }

    #[test]
    fn a_field_is_starred_by_its_first_character() {
        for (token, starred) in [("*", true), ("*/2", true), ("*,5", true), ("5,*", false), ("0-59", false)] {
            assert_eq!(FieldValues::parse(Field::Minute, token, None).unwrap().starred, starred, "{token}");
        }
        assert!(FieldValues::parse(Field::DayOfWeek, "?", None).unwrap().starred);
    }

    #[test]
    fn number_set_is_sorted_and_deduplicated() {
        let years = NumberSet::new(1970, [2100, 1970, 2033, 2034, 1970]);
        assert_eq!(years.iter().collect::<Vec<_>>(), [1970, 2033, 2034, 2100]);
        assert_eq!((years.len(), years.is_empty(), years.low_bits()), (4, false, 1 | 1 << 63));
        assert!(years.contains(2034) && !years.contains(2035) && !years.contains(0) && !years.contains(u16::MAX));
        assert!(NumberSet::new(0, []).is_empty());
    }
}
