//! The parts of a node's state, which a driver copies and compares to find changes.

use core::any::Any;
use core::fmt::Debug;

/// A type-erased layer or disk.
pub trait StatePart: Any + Debug {
    fn copy(&self) -> Box<dyn StatePart>;
    fn equals(&self, other: &dyn StatePart) -> bool;
}

impl<T: Clone + Eq + Debug + 'static> StatePart for T {
    fn copy(&self) -> Box<dyn StatePart> {
        Box::new(self.clone())
    }

    fn equals(&self, other: &dyn StatePart) -> bool {
        (other as &dyn Any).downcast_ref() == Some(self)
    }
}
