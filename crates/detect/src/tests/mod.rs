//! Symptoms, evidence and dwell, driven through the public functions.

mod change;
mod dwell;
mod symptom;
mod world;
