//! Values that are stored once for all hosts that have them.

use std::collections::HashSet;
use std::hash::Hash;
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, Mutex, PoisonError};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A copy-on-write value. A [`Pool`] makes equal values share one allocation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Interned<T>(Arc<T>);

impl<T> From<T> for Interned<T> {
    fn from(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T: FromIterator<A>, A> FromIterator<A> for Interned<T> {
    fn from_iter<I: IntoIterator<Item = A>>(items: I) -> Self {
        T::from_iter(items).into()
    }
}

impl<'a, T> IntoIterator for &'a Interned<Vec<T>> {
    type Item = &'a T;
    type IntoIter = std::slice::Iter<'a, T>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<T> Deref for Interned<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for Interned<T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(&mut self.0)
    }
}

impl<T: Serialize> Serialize for Interned<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        T::serialize(self, serializer)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Interned<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(Self::from)
    }
}

/// A thread-safe interner for [`Interned`] values.
#[derive(Debug)]
pub struct Pool<T>(Mutex<HashSet<Arc<T>>>);

impl<T> Default for Pool<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Eq + Hash> Pool<T> {
    /// Replaces `value` with an equal one from the pool, or adds it to the pool if there is none.
    pub fn intern(&self, value: &mut Interned<T>) {
        let mut pool = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = pool.get(&value.0) {
            value.0 = Arc::clone(known);
            return;
        }
        // Drop unused values before growing, so that a host that keeps sending new ones cannot exhaust the memory.
        if pool.len() == pool.capacity() {
            pool.retain(|known| Arc::strong_count(known) > 1);
            let used = pool.len();
            pool.reserve(used);
        }
        pool.insert(Arc::clone(&value.0));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_values_share_an_allocation_until_one_changes() {
        let pool = Pool::default();
        let mut values = [1, 1, 2].map(Interned::from);
        values.iter_mut().for_each(|value| pool.intern(value));
        assert!(Arc::ptr_eq(&values[0].0, &values[1].0));
        *values[0] = 3;
        assert_eq!(values.map(|value| *value), [3, 1, 2]);
    }

    #[test]
    fn unused_values_do_not_accumulate() {
        let pool = Pool::default();
        (0..1000).for_each(|value| pool.intern(&mut Interned::from(value)));
        assert!(pool.0.lock().unwrap().len() < 10);
    }
}
