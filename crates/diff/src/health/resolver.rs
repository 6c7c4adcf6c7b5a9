//! Resolves the variables of an expression lazily from a borrowed object, within a budget of steps.

use cel::ExecutionError;
use cel::common::traits::{self, Container, Indexer, Iterable, Sizer};
use cel::common::types::{
    CelBool, CelDouble, CelInt, CelList, CelNull, CelString, CelUInt, MAP_TYPE, Type,
};
use cel::common::value::{CowVal, Val};
use cel::context::VariableResolver;
use serde_json::{Map, Number, Value};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};

/// The variable that each loop iteration reads: true while steps are left. No user can write this name.
pub(super) const STEP: &str = "@step";
/// This much text costs a step.
const TEXT_STEP_BYTES: usize = 64;

/// An object, and how many more steps its expression may take.
#[derive(Debug)]
pub(super) struct Resolver<'a> {
    object: &'a Value,
    steps: AtomicU32,
}

impl<'a> Resolver<'a> {
    pub(super) fn new(object: &'a Value, steps: u32) -> Self {
        let steps = AtomicU32::new(steps);
        Self { object, steps }
    }

    pub(super) fn is_exhausted(&self) -> bool {
        self.steps.load(Ordering::Relaxed) == 0
    }
}

impl VariableResolver for Resolver<'_> {
    fn resolve<'b>(&'b self, name: &str) -> Option<CowVal<'b, 'b>> {
        if name == STEP {
            return Some(CowVal::owned(CelBool::from(spend(&self.steps, 1).is_ok())));
        }
        let value = self.object.get(name)?;
        // Once the budget is spent, every variable is missing and the result is discarded.
        to_cel(value, &self.steps).ok().map(CowVal::Owned)
    }
}

fn spend(steps: &AtomicU32, cost: usize) -> Result<(), ExecutionError> {
    let cost = u32::try_from(cost).unwrap_or(u32::MAX);
    let left = steps.load(Ordering::Relaxed).saturating_sub(cost);
    steps.store(left, Ordering::Relaxed);
    match left {
        0 => Err(ExecutionError::function_error("step", "no steps left")),
        _ => Ok(()),
    }
}

/// Converts a JSON value to CEL. Maps are converted lazily.
fn to_cel<'v>(value: &'v Value, steps: &'v AtomicU32) -> Result<Box<dyn Val + 'v>, ExecutionError> {
    let cost = match value {
        Value::String(text) => 1 + text.len() / TEXT_STEP_BYTES,
        Value::Array(items) => 1 + items.len(),
        _ => 1,
    };
    spend(steps, cost)?;
    Ok(match value {
        Value::Null => Box::new(CelNull),
        Value::Bool(flag) => Box::new(CelBool::from(*flag)),
        Value::Number(number) => number_to_cel(number),
        Value::String(text) => Box::new(CelString::from(text.as_str())),
        Value::Array(items) => {
            let items: Result<Vec<_>, _> = items.iter().map(|item| to_cel(item, steps)).collect();
            Box::new(CelList::from(items?))
        }
        Value::Object(fields) => Box::new(Fields::new(fields, steps)),
    })
}

fn number_to_cel<'v>(number: &Number) -> Box<dyn Val + 'v> {
    match (number.as_i64(), number.as_u64()) {
        (Some(number), _) => Box::new(CelInt::from(number)),
        (None, Some(number)) => Box::new(CelUInt::from(number)),
        (None, None) => Box::new(CelDouble::from(number.as_f64().unwrap_or(f64::NAN))),
    }
}

/// A map of the object.
#[derive(Clone, Debug)]
struct Fields<'a> {
    fields: &'a Map<String, Value>,
    steps: &'a AtomicU32,
    /// Its keys as CEL values, built when a loop first needs them.
    names: OnceLock<Vec<CelString<'a>>>,
}

impl<'a> Fields<'a> {
    fn new(fields: &'a Map<String, Value>, steps: &'a AtomicU32) -> Self {
        let names = OnceLock::new();
        Self {
            fields,
            steps,
            names,
        }
    }
}

impl Val for Fields<'_> {
    fn get_type(&self) -> &Type {
        &MAP_TYPE
    }

    fn cel_type() -> &'static Type {
        &MAP_TYPE
    }

    fn as_container(&self) -> Option<&dyn Container> {
        Some(self)
    }

    fn as_indexer<'b, 'v>(&'b self) -> Option<&'b (dyn Indexer + 'v)>
    where
        Self: 'v,
    {
        Some(self)
    }

    fn as_iterable<'b, 'v>(&'b self) -> Option<&'b (dyn Iterable + 'v)>
    where
        Self: 'v,
    {
        Some(self)
    }

    fn as_sizer(&self) -> Option<&dyn Sizer> {
        Some(self)
    }

    fn equals(&self, other: &dyn Val) -> bool {
        let (Some(sizer), Some(indexer)) = (other.as_sizer(), other.as_indexer()) else {
            return false;
        };
        let is_same = |(name, value): (&String, &Value)| {
            let other = indexer.get(&CelString::from(name.as_str()));
            let own = to_cel(value, self.steps);
            own.is_ok_and(|own| other.is_ok_and(|other| own.equals(other.as_ref())))
        };
        *sizer.size().inner() == *self.size().inner() && self.fields.iter().all(is_same)
    }

    fn clone_as_boxed<'v>(&self) -> Box<dyn Val + 'v>
    where
        Self: 'v,
    {
        Box::new(self.clone())
    }
}

impl Container for Fields<'_> {
    fn contains(&self, key: &dyn Val) -> Result<bool, ExecutionError> {
        let name = key.downcast_ref::<CelString>();
        Ok(name.is_some_and(|name| self.fields.contains_key(name.inner())))
    }
}

impl Indexer for Fields<'_> {
    fn get<'b, 'v>(&'b self, key: &dyn Val) -> Result<CowVal<'b, 'v>, ExecutionError>
    where
        Self: 'v,
    {
        let name = key.downcast_ref::<CelString>();
        let name = name.map(CelString::inner).unwrap_or_default();
        let value = self.fields.get(name);
        let value = value.ok_or_else(|| ExecutionError::no_such_key(name))?;
        to_cel(value, self.steps).map(CowVal::Owned)
    }

    fn steal<'v>(self: Box<Self>, key: &dyn Val) -> Result<Box<dyn Val + 'v>, ExecutionError>
    where
        Self: 'v,
    {
        self.get(key).map(CowVal::into_owned)
    }
}

impl Sizer for Fields<'_> {
    fn size(&self) -> CelInt {
        CelInt::from(i64::try_from(self.fields.len()).unwrap_or(i64::MAX))
    }
}

impl Iterable for Fields<'_> {
    fn iter<'b, 'v>(&'b self) -> Box<dyn traits::Iterator<'b, 'v> + 'b>
    where
        Self: 'v,
    {
        let names = self.names.get_or_init(|| {
            let names = self.fields.keys();
            names.map(|name| CelString::from(name.as_str())).collect()
        });
        Box::new(Names(names.iter()))
    }
}

/// The names of a map, in its order.
struct Names<'b, 'a>(std::slice::Iter<'b, CelString<'a>>);

impl<'b, 'a: 'v, 'v> traits::Iterator<'b, 'v> for Names<'b, 'a> {
    fn next(&mut self) -> Option<&'b (dyn Val + 'v)> {
        self.0.next().map(|name| name as &(dyn Val + 'v))
    }
}
