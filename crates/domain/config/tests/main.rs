//! The integration tests of `config`. They are one program, because each program takes seconds to link.

mod changes;
mod definitions;
mod describe;
mod dynamic;
mod groups;
mod listeners;
mod load;
mod properties;
mod security;
mod topics;
