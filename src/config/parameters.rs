use super::document::{Field, PARAMETER, Refused, Section, Value, all};
use super::problem::Problem;
use crate::job::{Accepts, Parameter, Pattern};

const REMEDY: &str = "Use a value such as `parameters = { day = { default = \"today\" } }`.";

/// `parameters`.
pub fn read_parameters(value: &Value<'_>) -> Result<Vec<Parameter>, Refused> {
    let read = value.table()?.into_iter().map(|(name, value)| {
        judge_name(&value, &name)?;
        let (parts, place) =
            value.record(&PARAMETER, REMEDY, |section| (Parts::read(section), section.place().clone()))?;
        let parameter = parts.parameter(name);
        if parts.values.typed().is_some() && parts.pattern.typed().is_some() {
            return Err(place
                .problem("A parameter cannot have both `values` and `pattern`.", "Remove one of them.")
                .into());
        }
        let judged = parameter.default.as_deref().map(|default| parameter.judge(default)).transpose();
        judged.map_err(|wrong| {
            Refused::from(
                place.problem(format!("Invalid default: {wrong}."), "Change the default or the accepted values."),
            )
        })?;
        Ok(parameter)
    });
    all(read)
}

/// What a run that nobody starts by hand would lack.
pub fn missing_default(parameters: &Field<Vec<Parameter>>) -> Option<Problem> {
    let typed = parameters.typed()?;
    let missing = typed.value.iter().find(|parameter| parameter.default.is_none())?;
    let wrong = format!("Parameter {} has no default, but runs that start automatically need one.", missing.name);
    Some(typed.place.problem(wrong, "Add a default, or set `schedule = []` to run the job only manually."))
}

struct Parts {
    description: Field<String>,
    default: Field<String>,
    values: Field<Vec<String>>,
    pattern: Field<Pattern>,
}

impl Parts {
    fn read(section: &mut Section<'_>) -> Self {
        Self {
            description: section.field("description", Value::string),
            default: section.field("default", Value::c_string),
            values: section.field("values", |value| {
                Ok(value.list_of(Value::c_string)?.into_iter().map(|typed| typed.value).collect())
            }),
            pattern: section.field("pattern", |value| value.checked(read_pattern)),
        }
    }

    fn parameter(&self, name: String) -> Parameter {
        let accepts = match (self.values.value(), self.pattern.value()) {
            (Some(values), _) => Accepts::Values(values),
            (None, Some(pattern)) => Accepts::Pattern(pattern),
            (None, None) => Accepts::Anything,
        };
        Parameter { name, description: self.description.value(), default: self.default.value(), accepts }
    }
}

fn read_pattern(text: String) -> Result<Pattern, String> {
    Pattern::new(text).map_err(|error| {
        let cause = error.trim_start_matches("error: ").trim_end_matches('.');
        format!("Invalid regular expression: {cause}.")
    })
}

/// The names become those of variables, which differ in more than capitals then.
fn judge_name(value: &Value<'_>, name: &str) -> Result<(), Refused> {
    let is_fit = name.len() <= 64
        && name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_');
    if is_fit {
        Ok(())
    } else {
        Err(value.refuse(
            "A parameter name must start with a lowercase letter and consist of at most 64 lowercase letters, \
             digits and underscores.",
            "Rename the parameter.",
        ))
    }
}
