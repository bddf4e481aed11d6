mod delivery;
mod events;
