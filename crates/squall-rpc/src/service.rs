//! The `service!` macro, and the types that its output uses.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::{BoxFuture, Context, Error};

/// Calls the handler of a method. [`service!`](crate::service!) generates one for each service.
pub trait Dispatcher: Send + Sync + 'static {
    /// Runs a method.
    fn dispatch<'a>(
        &'a self,
        context: Context,
        method: &'a str,
        params: Params,
    ) -> BoxFuture<'a, Result<Value, Error>>;
}

/// The parameters of a request, by position or by name.
#[derive(Debug)]
pub struct Params {
    values: Value,
    taken: usize,
}

fn invalid_params(why: String) -> Error {
    Error::new(Error::INVALID_PARAMS, "Invalid params").with_data(why)
}

impl Params {
    pub(crate) const fn new(values: Value) -> Self {
        Self { values, taken: 0 }
    }

    /// Returns the next parameter, which is called `name`. An `Option` may be omitted.
    ///
    /// # Errors
    /// Fails if the parameter is missing or has another type.
    pub fn take<T: DeserializeOwned>(&mut self, name: &str) -> Result<T, Error> {
        let value = match &mut self.values {
            Value::Array(values) => values.get_mut(self.taken).map(Value::take),
            Value::Object(values) => values.remove(name),
            _ => None,
        };
        self.taken += 1;
        let is_missing = value.is_none();
        serde_json::from_value(value.unwrap_or_default()).map_err(|error| {
            invalid_params(if is_missing {
                format!("{name} is missing")
            } else {
                format!("{name}: {error}")
            })
        })
    }

    /// Checks that all parameters have been taken. Ignoring one could change a call's meaning.
    ///
    /// # Errors
    /// Fails if the request has further parameters.
    pub fn finish(self) -> Result<(), Error> {
        match &self.values {
            Value::Array(values) if values.len() > self.taken => Err(invalid_params(format!(
                "too many parameters: got {}, expected {}",
                values.len(),
                self.taken
            ))),
            Value::Object(values) => values
                .keys()
                .next()
                .map_or(Ok(()), |name| Err(invalid_params(format!("unknown parameter {name}")))),
            _ => Ok(()),
        }
    }
}

/// Converts a parameter or a result to JSON.
///
/// # Errors
/// Fails if JSON cannot represent the value, such as a map whose keys are not strings.
pub fn to_value(value: impl Serialize) -> Result<Value, Error> {
    serde_json::to_value(value)
        .map_err(|error| Error::new(Error::INTERNAL_ERROR, error.to_string()))
}

/// Converts a call's result from JSON.
///
/// # Errors
/// Fails if the result has another type. The call has then taken effect.
pub fn from_value<T: DeserializeOwned>(result: Value) -> Result<T, Error> {
    serde_json::from_value(result)
        .map_err(|error| Error::new(Error::INTERNAL_ERROR, format!("Unexpected result: {error}")))
}

/// Declares a service: a trait for servers, and a stub for clients.
///
/// Each method starts with `idempotent` or `once`; see [`RetrySemantics`](crate::RetrySemantics).
/// Its parameters and result may be any serde types. The trait's `dispatcher` method turns an
/// implementation into the argument of [`Server::new`](crate::Server::new).
#[macro_export]
macro_rules! service {
    (@idempotent) => { $crate::RetrySemantics::Idempotent };
    (@once) => { $crate::RetrySemantics::AtMostOnce };
    (
        $(#[$doc:meta])*
        $visibility:vis trait $service:ident, stub $stub:ident {$(
            $(#[$method_doc:meta])*
            $semantics:ident fn $method:ident($($name:ident: $type:ty),* $(,)?) -> $result:ty;
        )*}
    ) => {
        $(#[$doc])*
        $visibility trait $service: Send + Sync + Sized + 'static {
            $(
                $(#[$method_doc])*
                fn $method(&self, context: $crate::Context, $($name: $type),*)
                    -> impl Future<Output = Result<$result, $crate::Error>> + Send;
            )*

            /// Returns a dispatcher that calls this implementation.
            fn dispatcher(self) -> impl $crate::Dispatcher {
                struct Generated<S>(S);

                impl<S: $service> $crate::Dispatcher for Generated<S> {
                    fn dispatch<'a>(
                        &'a self,
                        context: $crate::Context,
                        method: &'a str,
                        mut params: $crate::Params,
                    ) -> $crate::BoxFuture<'a, Result<$crate::Value, $crate::Error>> {
                        Box::pin(async move {
                            $(if method == stringify!($method) {
                                $(let $name = params.take(stringify!($name))?;)*
                                params.finish()?;
                                let result = self.0.$method(context, $($name),*).await?;
                                return $crate::to_value(result);
                            })*
                            let code = $crate::Error::METHOD_NOT_FOUND;
                            Err($crate::Error::new(code, "Method not found"))
                        })
                    }
                }

                Generated(self)
            }
        }

        #[doc = concat!("The client stub of [`", stringify!($service), "`].")]
        #[derive(Clone, Debug)]
        $visibility struct $stub($visibility $crate::Client);

        #[allow(dead_code, reason = "a client may call only some methods")]
        impl $stub {$(
            $(#[$method_doc])*
            $visibility async fn $method(
                &self,
                context: $crate::Context,
                $($name: $type),*
            ) -> Result<$result, $crate::Error> {
                let params: Vec<(&str, $crate::Value)> =
                    vec![$((stringify!($name), $crate::to_value($name)?)),*];
                let method = (stringify!($method), $crate::service!(@$semantics));
                let params = params.into_iter().collect();
                $crate::from_value(self.0.call(context, method, params).await?)
            }
        )*}
    };
}
