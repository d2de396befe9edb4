//! What the core decides, told as stories in a small world. One program: it links once.

mod ahead;
mod asking;
mod common;
mod copies;
mod edges;
mod edges_later;
mod edges_shown;
mod edges_told;
mod edges_watching;
mod fencing;
mod half_way;
mod loss;
mod moved;
mod on_clone;
mod planned;
mod rerouting;
mod resuming;
mod returning;
mod running;
mod speaking;
mod story;
mod swapping;
mod two_pairs;
mod voided;
mod watched;
mod watching;
