//! Macros for APIs with types of our own: `structures` generates a message's type and codec from a list of its
//! fields, and `flexible_apis` makes such types the request and the response of an API. All versions of these APIs must
//! be flexible.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::protocol::StrBytes;

use crate::Fault;
use crate::primitive::{get_compact_array, get_compact_string, put_compact_count, put_compact_string};

/// A value in a message.
pub(crate) trait Field: Sized {
    /// Decodes the value from the start of `body`, and removes its bytes.
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String>;
    /// Appends the encoded value to `out`.
    fn write(&self, out: &mut BytesMut, version: i16);
}

/// A value that may be null. As a field it is an `Option`.
pub(crate) trait Nullable: Sized {
    fn read(body: &mut Bytes, version: i16) -> Result<Option<Self>, String>;
    fn write(value: Option<&Self>, out: &mut BytesMut, version: i16);
}

macro_rules! numbers {
    ($($type:ty, $get:ident, $put:ident;)*) => {$(
        impl Field for $type {
            fn read(body: &mut Bytes, _version: i16) -> Result<Self, String> {
                body.$get().map_err(|_| Fault::Truncated.into())
            }

            fn write(&self, out: &mut BytesMut, _version: i16) {
                out.$put(*self);
            }
        }
    )*};
}

numbers! {
    i8, try_get_i8, put_i8;
    i16, try_get_i16, put_i16;
    u16, try_get_u16, put_u16;
    i32, try_get_i32, put_i32;
    i64, try_get_i64, put_i64;
    u64, try_get_u64, put_u64;
}

impl Field for usize {
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
        Ok(usize::try_from(u64::read(body, version)?).unwrap_or(usize::MAX))
    }

    fn write(&self, out: &mut BytesMut, _version: i16) {
        out.put_u64(*self as u64);
    }
}

/// A non-negative number. Null is encoded as -1.
impl Nullable for i64 {
    fn read(body: &mut Bytes, version: i16) -> Result<Option<Self>, String> {
        Ok(Some(<i64 as Field>::read(body, version)?).filter(|value| *value >= 0))
    }

    fn write(value: Option<&Self>, out: &mut BytesMut, _version: i16) {
        out.put_i64(value.copied().unwrap_or(-1));
    }
}

impl Field for bool {
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
        Ok(i8::read(body, version)? != 0)
    }

    fn write(&self, out: &mut BytesMut, _version: i16) {
        out.put_u8(u8::from(*self));
    }
}

impl Nullable for StrBytes {
    fn read(body: &mut Bytes, _version: i16) -> Result<Option<Self>, String> {
        Ok(get_compact_string(body)?)
    }

    fn write(value: Option<&Self>, out: &mut BytesMut, _version: i16) {
        put_compact_string(out, value.map(|text| &**text));
    }
}

impl Nullable for String {
    fn read(body: &mut Bytes, _version: i16) -> Result<Option<Self>, String> {
        Ok(get_compact_string(body)?.map(|text| text.as_str().to_owned()))
    }

    fn write(value: Option<&Self>, out: &mut BytesMut, _version: i16) {
        put_compact_string(out, value.map(String::as_str));
    }
}

impl<T: Field> Nullable for Vec<T> {
    fn read(body: &mut Bytes, version: i16) -> Result<Option<Self>, String> {
        get_compact_array(body, |body| T::read(body, version))
    }

    fn write(value: Option<&Self>, out: &mut BytesMut, version: i16) {
        put_compact_count(out, value.map(Vec::len));
        value.into_iter().flatten().for_each(|element| element.write(out, version));
    }
}

/// Implements [`Field`] for types that can be [`Nullable`]. Here null is an error, since the field is not an `Option`.
macro_rules! never_null {
    ($([$($generic:tt)*] $type:ty;)*) => {$(
        impl<$($generic)*> Field for $type {
            fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
                Nullable::read(body, version)?.ok_or_else(|| Fault::Null.into())
            }

            fn write(&self, out: &mut BytesMut, version: i16) {
                Nullable::write(Some(self), out, version);
            }
        }
    )*};
}

never_null! {
    [] StrBytes;
    [] String;
    [T: Field] Vec<T>;
}

impl<T: Nullable> Field for Option<T> {
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
        T::read(body, version)
    }

    fn write(&self, out: &mut BytesMut, version: i16) {
        T::write(self.as_ref(), out, version);
    }
}

/// Defines structs with their codecs. The fields must be in wire order. A field that exists only in some versions is
/// followed by `=` and the version range.
macro_rules! structures {
    (@has $version:ident) => { true };
    (@has $version:ident $versions:expr) => { ($versions).contains(&$version) };
    ($($(#[$about:meta])* $name:ident { $($(#[$doc:meta])* $field:ident: $type:ty $(= $versions:expr)?,)* })*) => {$(
        $(#[$about])*
        #[derive(Debug, Clone, Default, PartialEq)]
        #[allow(missing_docs, reason = "the fields have Kafka's own names")]
        pub struct $name {
            $($(#[$doc])* pub $field: $type,)*
        }

        impl $crate::flexible::Field for $name {
            fn read(body: &mut ::bytes::Bytes, version: i16) -> Result<Self, String> {
                let mut value = $name::default();
                $(if $crate::flexible::structures!(@has version $($versions)?) {
                    value.$field = $crate::flexible::Field::read(body, version)?;
                })*
                $crate::primitive::get_tags(body)?;
                Ok(value)
            }
            fn write(&self, out: &mut ::bytes::BytesMut, version: i16) {
                $(if $crate::flexible::structures!(@has version $($versions)?) {
                    $crate::flexible::Field::write(&self.$field, out, version);
                })*
                $crate::primitive::put_tags(out, &Default::default());
            }
        }

        impl $crate::flexible::Nullable for $name {
            fn read(body: &mut ::bytes::Bytes, version: i16) -> Result<Option<Self>, String> {
                match <i8 as $crate::flexible::Field>::read(body, version)? {
                    ..0 => Ok(None),
                    0.. => $crate::flexible::Field::read(body, version).map(Some),
                }
            }
            fn write(value: Option<&Self>, out: &mut ::bytes::BytesMut, version: i16) {
                $crate::flexible::Field::write(&if value.is_some() { 1i8 } else { -1 }, out, version);
                if let Some(value) = value {
                    $crate::flexible::Field::write(value, out, version);
                }
            }
        }
    )*};
}

/// Declares structs as the request and response types of an API.
macro_rules! flexible_apis {
    ($($api:ident $request:ident $response:ident;)*) => {$(
        impl $crate::messages::Request for $request {
            const API: $crate::ApiKey = $crate::ApiKey::$api;
            type Response = $response;
            fn read(body: &mut ::bytes::Bytes, version: i16) -> Result<Self, $crate::Malformed> {
                let read = $crate::flexible::Field::read(body, version);
                read.map_err(|reason| $crate::Malformed::Value { api: Self::API, version, reason })
            }
            fn write(&self, out: &mut ::bytes::BytesMut, version: i16) -> Result<(), $crate::Unencodable> {
                $crate::flexible::Field::write(self, out, version);
                Ok(())
            }
            fn read_response(body: &mut ::bytes::Bytes, version: i16) -> Result<$response, $crate::Malformed> {
                let read = $crate::flexible::Field::read(body, version);
                read.map_err(|reason| $crate::Malformed::Value { api: Self::API, version, reason })
            }
        }

        impl $crate::messages::Response for $response {
            const API: $crate::ApiKey = $crate::ApiKey::$api;

            /// Does nothing, because `write` omits the fields that the version does not have.
            fn convert_to(&mut self, _version: i16) {}

            fn throttle_time_ms(&mut self) -> Option<&mut i32> {
                Some(&mut self.throttle_time_ms)
            }
            fn write(&self, out: &mut $crate::pieces::Pieces, version: i16) -> Result<(), $crate::Unencodable> {
                $crate::flexible::Field::write(self, out.fields(), version);
                Ok(())
            }
        }
    )*};
}

pub(crate) use {flexible_apis, structures};
