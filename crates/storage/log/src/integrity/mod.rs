//! Corruption: detecting it, hiding it from readers, and repairing it.

pub(crate) mod check;
pub(crate) mod corruption;
pub(crate) mod fences;
pub(crate) mod file_check;
pub(crate) mod prepare;
pub(crate) mod rebuild;
pub(crate) mod repair;
