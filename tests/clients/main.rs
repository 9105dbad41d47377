//! The first steps of each client's users, with the real binary. There is one test for each program and behaviour.

mod articles;
mod bucket;
mod cluster;
mod confluent_javascript;
mod console;
mod deleted;
mod go;
mod java;
mod java_admin;
mod java_cluster;
mod java_connect;
mod java_groups;
mod java_load;
mod java_streams;
mod kafkajs;
mod kcat;
mod librdkafka;
mod nearby;
mod platformatic;
mod python;
mod schemas;
mod security;
