//! The `parameters` key.

use crate::config::document::{Field, InvalidValue, PARAMETER, Value, all};
use crate::config::problem::Problem;
use crate::job::{Accepts, Parameter};

const REMEDY: &str = "Use a value such as `parameters = { day = { default = \"today\" } }`.";

pub fn read_parameters(value: &Value<'_>) -> Result<Vec<Parameter>, InvalidValue> {
    all(value.table()?.into_iter().map(|(name, value)| read_parameter(name, &value)))
}

/// Rejects a parameter without a default. Only a manual run can supply a value.
pub fn missing_default(parameters: &Field<Vec<Parameter>>) -> Option<Problem> {
    let located = parameters.located()?;
    let missing = located.value.iter().find(|parameter| parameter.default.is_none())?;
    let message = format!("Parameter {} has no default, but runs that start automatically need one.", missing.name);
    Some(located.location.problem(message, "Add a default, or set `schedule = []` to run the job only manually."))
}

fn read_parameter(name: String, value: &Value<'_>) -> Result<Parameter, InvalidValue> {
    validate_name(value, &name)?;
    let (description, default, values, pattern) = value.record(&PARAMETER, REMEDY, |section| {
        let description = section.field("description", Value::string).value();
        let default = section.field("default", Value::c_string).value();
        let values = section.field("values", |value| value.list_of(Value::c_string)).value();
        let pattern = section.field("pattern", Value::pattern).value();
        (description, default, values, pattern)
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
    Ok(parameter)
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
