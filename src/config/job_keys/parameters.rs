//! The `parameters` key.

use std::collections::BTreeSet;

use crate::config::document::{Field, InvalidValue, Location, PARAMETER, Value, all};
use crate::config::problem::Problem;
use crate::config::raw_job::RawJob;
use crate::job::{Accepts, Parameter};

const REMEDY: &str = "Use a value such as `parameters = { day = { default = \"today\" } }`.";

#[derive(Clone, Debug)]
pub struct RawParameter {
    pub parameter: Parameter,
    /// The location of `inherit = true`.
    pub inherit: Option<Location>,
}

pub fn read_parameters(value: &Value<'_>) -> Result<Vec<RawParameter>, InvalidValue> {
    all(value.table()?.into_iter().map(|(name, value)| read_parameter(name, &value)))
}

/// Returns the names of the inherited parameters. `inherit` in `[defaults]` applies only to downstream jobs.
pub fn inherited(keys: &RawJob) -> BTreeSet<String> {
    let parameters = keys.process.parameters.located().filter(|_| !keys.schedule.upstream().is_empty());
    let inherited = parameters.into_iter().flat_map(|located| &located.value).filter(|raw| raw.inherit.is_some());
    inherited.map(|raw| raw.parameter.name.clone()).collect()
}

/// Rejects `inherit` in a job that has no upstream jobs.
pub fn inherit_without_upstream(parameters: &Field<Vec<RawParameter>>) -> Option<Problem> {
    let location = parameters.located()?.value.iter().find_map(|raw| raw.inherit.as_ref())?;
    let message = "Only a downstream job can inherit a parameter.";
    Some(location.problem(message, "Set `inherit` in the job that has `after`, and remove it here.").cross_key())
}

/// Rejects a parameter that has no default and is not inherited. Only a manual run can supply a value.
pub fn missing_default(keys: &RawJob) -> Option<Problem> {
    let (located, inherited) = (keys.process.parameters.located()?, inherited(keys));
    let mut parameters = located.value.iter().map(|raw| &raw.parameter);
    let missing = parameters.find(|parameter| parameter.default.is_none() && !inherited.contains(&parameter.name))?;
    let message = format!("Parameter {} has no default, but runs that start automatically need one.", missing.name);
    Some(located.location.problem(message, "Add a default, or set `schedule = []` to run the job only manually."))
}

fn read_parameter(name: String, value: &Value<'_>) -> Result<RawParameter, InvalidValue> {
    validate_name(value, &name)?;
    let (description, default, values, pattern, inherit) = value.record(&PARAMETER, REMEDY, |section| {
        let description = section.field("description", Value::string).value();
        let default = section.field("default", Value::c_string).value();
        let values = section.field("values", |value| value.list_of(Value::c_string)).value();
        let pattern = section.field("pattern", Value::pattern).value();
        let inherit = section.field("inherit", Value::boolean);
        (description, default, values, pattern, inherit.located().filter(|it| it.value).map(|it| it.location.clone()))
    })?;
    let reject = |message: &str, remedy: &str| value.location.clone().without_value().problem(message, remedy).into();
    let accepts = match (values, pattern) {
        (Some(_), Some(_)) => {
            return Err(reject("A parameter cannot have both `values` and `pattern`.", "Remove one of them."));
        }
        (Some(values), None) => Accepts::Values(values),
        (None, Some(pattern)) => Accepts::Pattern(pattern),
        (None, None) => Accepts::Anything,
    };
    let parameter = Parameter { name, description, default, accepts };
    // Matching allocates a cache in the pattern, which the clone frees.
    if let Some(Err(error)) = parameter.default.as_deref().map(|default| parameter.clone().validate(default)) {
        return Err(reject(&format!("Invalid default: {error}."), "Change the default or the accepted values."));
    }
    Ok(RawParameter { parameter, inherit })
}

/// Names are uppercased to form environment variables, so allowing uppercase letters could cause collisions.
fn validate_name(value: &Value<'_>, name: &str) -> Result<(), InvalidValue> {
    let is_valid = name.len() <= 64
        && name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_');
    let message = "A parameter name must start with a lowercase letter and consist of at most 64 lowercase letters, \
                 digits and underscores.";
    if is_valid { Ok(()) } else { Err(value.reject(message, "Rename the parameter.")) }
}
