mod bodies;
mod connections;
mod forms;
mod secrets;
mod slugs;
