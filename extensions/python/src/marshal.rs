//! Version 2 of Python's `marshal` format, which the interpreter reads and writes in C.
//!
//! That version has no back references, so encodings can be concatenated. A value that `marshal`
//! lacks is a tuple that starts with an ellipsis, as `_values.py` describes. Python decodes only
//! what [`Writer`] has produced from a typed value.

use std::cell::RefCell;
use std::collections::BTreeSet;

use kernel::text::Text;

use crate::channel::Failure;
use crate::name::Name;
use crate::value::{DEPTH_MAX, Fields, Value};

/// The number of bits in a digit of a large integer.
const DIGIT_BITS: u32 = 15;

/// An encoding in progress.
#[derive(Default)]
pub struct Writer(pub Vec<u8>);

impl Writer {
    /// Starts a tuple with a name, which `count` further items must follow.
    pub fn named(name: &str, count: usize) -> Writer {
        let mut writer = Writer(Vec::with_capacity(128));
        writer.tuple(count + 1).text(name);
        writer
    }

    pub fn finish(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.0)
    }

    /// Appends an encoded value.
    pub fn raw(&mut self, encoding: &[u8]) -> &mut Writer {
        self.0.extend_from_slice(encoding);
        self
    }

    fn header(&mut self, code: u8, length: usize) -> &mut Writer {
        let length = i32::try_from(length).expect("a value should be smaller than 2 GiB");
        self.raw(&[code]).raw(&length.to_le_bytes())
    }

    pub fn tuple(&mut self, count: usize) -> &mut Writer {
        self.header(b'(', count)
    }

    pub fn none(&mut self) -> &mut Writer {
        self.raw(b"N")
    }

    pub fn flag(&mut self, flag: bool) -> &mut Writer {
        self.raw(if flag { b"T" } else { b"F" })
    }

    pub fn text(&mut self, text: &str) -> &mut Writer {
        self.header(b'u', text.len()).raw(text.as_bytes())
    }

    pub fn bytes(&mut self, bytes: &[u8]) -> &mut Writer {
        self.header(b's', bytes.len()).raw(bytes)
    }

    pub fn integer(&mut self, number: impl Into<i128>) -> &mut Writer {
        let number: i128 = number.into();
        match i32::try_from(number) {
            Ok(small) => self.raw(b"i").raw(&small.to_le_bytes()),
            Err(_) => self.long(number < 0, &number.unsigned_abs().to_le_bytes()),
        }
    }

    pub fn integers<T: Into<i128> + Copy>(&mut self, numbers: &[T]) -> &mut Writer {
        numbers.iter().fold(self.tuple(numbers.len()), |writer, it| writer.integer(*it))
    }

    fn long(&mut self, is_negative: bool, magnitude: &[u8]) -> &mut Writer {
        let digits = regroup(magnitude.iter().map(|it| u32::from(*it)), 8, DIGIT_BITS);
        let count = i32::try_from(digits.len()).expect("a value should be smaller than 2 GiB");
        self.raw(b"l").raw(&if is_negative { -count } else { count }.to_le_bytes());
        digits.iter().fold(self, |writer, it| writer.raw(&it.to_le_bytes()[..2]))
    }

    /// Appends a dictionary of keyword arguments.
    pub fn fields(&mut self, fields: &Fields) -> &mut Writer {
        self.raw(b"{");
        for (name, value) in fields {
            self.text(name.as_str()).value(value);
        }
        self.raw(b"0")
    }

    pub fn values(&mut self, values: &[Value]) -> &mut Writer {
        self.items(b'(', values.iter())
    }

    fn items<'v>(
        &mut self,
        code: u8,
        items: impl ExactSizeIterator<Item = &'v Value>,
    ) -> &mut Writer {
        let count = items.len();
        items.fold(self.header(code, count), |writer, it| writer.value(it))
    }

    pub fn value(&mut self, value: &Value) -> &mut Writer {
        match value {
            Value::None => self.none(),
            Value::Bool(flag) => self.flag(*flag),
            Value::Int(number) => self.integer(*number),
            Value::Long { is_negative, magnitude } => self.long(*is_negative, magnitude),
            Value::Float(bits) => self.raw(b"g").raw(&bits.to_le_bytes()),
            Value::Str(text) if text.as_str().ends_with('\0') => {
                let padding = text.as_str().len() - text.unpadded().len();
                self.tuple(3).raw(b".").integer(padding as u64).text(text.unpadded())
            }
            Value::Str(text) => self.text(text.as_str()),
            Value::Bytes(bytes) => self.bytes(bytes),
            Value::List(items) => self.items(b'[', items.iter()),
            Value::Tuple(items) => self.values(items),
            Value::Set(items) => self.set(b'<', items),
            Value::FrozenSet(items) => self.set(b'>', items),
            Value::Dict(entries) if entries.iter().any(|(key, _)| key.has_record()) => {
                self.tuple(3).raw(b".{0").header(b'[', 2 * entries.len());
                entries.iter().fold(self, |writer, (key, value)| writer.value(key).value(value))
            }
            Value::Dict(entries) => {
                self.raw(b"{");
                for (key, value) in entries {
                    self.value(key).value(value);
                }
                self.raw(b"0")
            }
            Value::Record(class, fields) => {
                self.tuple(3).raw(b".").text(class.as_str()).fields(fields)
            }
        }
    }

    /// Appends a set. A packed record is not hashable, so a set of records is packed too.
    fn set(&mut self, code: u8, items: &BTreeSet<Value>) -> &mut Writer {
        if items.iter().any(Value::has_record) {
            self.tuple(3).raw(b".").header(code, 0).items(b'[', items.iter())
        } else {
            self.items(code, items.iter())
        }
    }
}

/// Converts little-endian digits to another base, without leading zeros. The bases are powers of
/// two, given as numbers of bits.
fn regroup(digits: impl Iterator<Item = u32>, from: u32, to: u32) -> Vec<u32> {
    let mut result = Vec::new();
    let mut pending = 0;
    let mut bits = 0;
    for digit in digits {
        pending |= digit << bits;
        bits += from;
        while bits >= to {
            result.push(pending & ((1 << to) - 1));
            pending >>= to;
            bits -= to;
        }
    }
    result.push(pending);
    while result.pop_if(|it| *it == 0).is_some() {}
    result
}

/// The rest of an encoding. No input makes a method panic.
#[derive(Clone, Copy)]
pub struct Reader<'a>(pub &'a [u8]);

pub fn invalid() -> Failure {
    Failure::fatal("the Python interpreter sent an invalid reply".to_owned())
}

/// Returns the failure for a value that `marshal` accepts, but [`Value`] does not.
fn unsupported(subject: &str) -> Failure {
    let message = format!("TypeError: {subject} cannot leave a node");
    Failure { message, location: None, is_fatal: false }
}

impl<'a> Reader<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8], Failure> {
        self.0.split_off(..length).ok_or_else(invalid)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Failure> {
        self.take(N)?.try_into().map_err(|_| invalid())
    }

    /// Consumes the next byte if it is this type code.
    pub fn accepts(&mut self, code: u8) -> bool {
        self.0.strip_prefix(&[code]).map(|rest| self.0 = rest).is_some()
    }

    fn length(&mut self) -> Result<usize, Failure> {
        usize::try_from(i32::from_le_bytes(self.array()?)).map_err(|_| invalid())
    }

    fn header(&mut self, codes: &[u8]) -> Result<usize, Failure> {
        let [code] = self.array()?;
        if codes.contains(&code) { self.length() } else { Err(invalid()) }
    }

    /// Starts a tuple or a list, and returns its length.
    pub fn sequence(&mut self) -> Result<usize, Failure> {
        self.header(b"([")
    }

    /// Starts a tuple with a name, and returns that name.
    pub fn named(&mut self) -> Result<&'a str, Failure> {
        self.sequence()?;
        self.text()
    }

    pub fn list<T>(
        &mut self,
        mut item: impl FnMut(&mut Self) -> Result<T, Failure>,
    ) -> Result<Vec<T>, Failure> {
        (0..self.sequence()?).map(|_| item(self)).collect()
    }

    pub fn optional<T>(
        &mut self,
        item: impl FnOnce(&mut Self) -> Result<T, Failure>,
    ) -> Result<Option<T>, Failure> {
        if self.accepts(b'N') { Ok(None) } else { item(self).map(Some) }
    }

    pub fn flag(&mut self) -> Result<bool, Failure> {
        Ok(self.array()? == *b"T")
    }

    pub fn text(&mut self) -> Result<&'a str, Failure> {
        let length = self.header(b"u")?;
        str::from_utf8(self.take(length)?).map_err(|_| unsupported("an unpaired surrogate"))
    }

    pub fn name(&mut self) -> Result<Name, Failure> {
        Name::new(self.text()?).ok_or_else(|| unsupported("a name of more than 256 bytes"))
    }

    pub fn bytes(&mut self) -> Result<&'a [u8], Failure> {
        let length = self.header(b"s")?;
        self.take(length)
    }

    pub fn integer<T: TryFrom<i64>>(&mut self) -> Result<T, Failure> {
        match self.value()? {
            Value::Int(number) => T::try_from(number).map_err(|_| invalid()),
            _ => Err(invalid()),
        }
    }

    /// Reads a value that was encoded separately, when a handler copied it.
    pub fn copy(&mut self) -> Result<Value, Failure> {
        Reader(self.bytes()?).value()
    }

    /// Like [`Reader::copy`], for a dictionary of keyword arguments.
    pub fn fields(&mut self) -> Result<Fields, Failure> {
        let Value::Dict(entries) = self.copy()? else { return Err(invalid()) };
        entries.into_iter().map(|(name, value)| field(name, value)).collect()
    }

    pub fn value(&mut self) -> Result<Value, Failure> {
        self.nested(0)
    }

    fn nested(&mut self, depth: u32) -> Result<Value, Failure> {
        if depth >= DEPTH_MAX {
            return Err(unsupported(&format!("a value with {DEPTH_MAX} levels of nesting")));
        }
        if self.0.first() == Some(&b'u') {
            return Ok(Value::Str(self.text()?.into()));
        }
        Ok(match self.array()? {
            [b'N'] => Value::None,
            [b'T'] => Value::Bool(true),
            [b'F'] => Value::Bool(false),
            [b'i'] => Value::Int(i32::from_le_bytes(self.array()?).into()),
            [b'l'] => self.long()?,
            [b'g'] => Value::Float(u64::from_le_bytes(self.array()?)),
            [b's'] => Value::Bytes(self.length().and_then(|it| self.take(it))?.to_vec()),
            [b'['] => Value::List(self.items(depth)?),
            [b'<'] => Value::Set(self.items(depth)?),
            [b'>'] => Value::FrozenSet(self.items(depth)?),
            [b'('] if self.0.get(4) == Some(&b'.') && self.0[..4] != [0; 4] => {
                self.packed(depth)?
            }
            [b'('] => Value::Tuple(self.items(depth)?),
            [b'{'] => {
                let mut entries = Vec::new();
                while !self.accepts(b'0') {
                    entries.push((self.nested(depth + 1)?, self.nested(depth + 1)?));
                }
                Value::Dict(entries)
            }
            _ => return Err(unsupported("a complex number, an ellipsis or a code object")),
        })
    }

    fn items<T: FromIterator<Value>>(&mut self, depth: u32) -> Result<T, Failure> {
        (0..self.length()?).map(|_| self.nested(depth + 1)).collect()
    }

    /// Reads a tuple that starts with an ellipsis.
    fn packed(&mut self, depth: u32) -> Result<Value, Failure> {
        let count = self.length()?;
        self.accepts(b'.');
        if count == 3 && self.0.first() == Some(&b'u') {
            let class = self.shared_text()?;
            self.accepts(b'{').then_some(()).ok_or_else(|| unsupported("an ellipsis"))?;
            let mut fields = Vec::new();
            while !self.accepts(b'0') {
                fields.push((self.shared_text()?, self.nested(depth + 1)?));
            }
            return Ok(Value::Record(class, fields));
        }
        let parts = (count == 3).then(|| Ok((self.nested(depth + 1)?, self.nested(depth + 1)?)));
        Ok(match parts.transpose()? {
            Some((Value::Set(_), Value::List(items))) => Value::Set(items.into_iter().collect()),
            Some((Value::FrozenSet(_), Value::List(items))) => {
                Value::FrozenSet(items.into_iter().collect())
            }
            Some((Value::Dict(_), Value::List(items))) => {
                let mut items = items.into_iter();
                Value::Dict(std::iter::from_fn(|| items.next().zip(items.next())).collect())
            }
            _ => return Err(unsupported("an ellipsis")),
        })
    }

    /// Reads the name of a class or a field. A list of records repeats a few names, which then share
    /// their memory.
    fn shared_text(&mut self) -> Result<Text, Failure> {
        const RECENT_MAX: usize = 32;
        thread_local!(static RECENT: RefCell<Vec<Text>> = const { RefCell::new(Vec::new()) });
        let name = self.text()?;
        Ok(RECENT.with_borrow_mut(|recent| {
            recent.iter().find(|it| it.as_str() == name).cloned().unwrap_or_else(|| {
                if recent.len() == RECENT_MAX {
                    recent.clear();
                }
                recent.push(name.into());
                recent[recent.len() - 1].clone()
            })
        }))
    }

    fn long(&mut self) -> Result<Value, Failure> {
        let count = i32::from_le_bytes(self.array()?);
        let digits = self.take((count.unsigned_abs() as usize).saturating_mul(2))?.chunks(2);
        let digits = digits.map(|it| u32::from(it[0]) | u32::from(it[1] & 0x7f) << 8);
        let bytes = regroup(digits, DIGIT_BITS, 8).into_iter().map(|it| it.to_le_bytes()[0]);
        Ok(Value::from_magnitude(count < 0, bytes.collect()))
    }
}

fn field(name: Value, value: Value) -> Result<(Text, Value), Failure> {
    match name {
        Value::Str(name) => Ok((name, value)),
        _ => Err(invalid()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_damaged_encoding_panics() {
        let value = Value::from(serde_json::json!({"a": [1, 2.5, "x", null, u64::MAX, i64::MIN]}));
        let value = Value::Record("Entry".into(), vec![("value".into(), value)]);
        let keyed = Value::Dict(vec![(value.clone(), Value::None)]);
        let value = Value::List(vec![Value::FrozenSet([value].into()), keyed]);
        let bytes = Writer::default().value(&value).finish();
        assert_eq!(Reader(&bytes).value().ok(), Some(value));
        for (position, byte) in (0..bytes.len()).flat_map(|at| (0..=255).map(move |it| (at, it))) {
            let mut damaged = bytes.clone();
            damaged[position] = byte;
            _ = Reader(&damaged).value();
            assert!(Reader(&bytes[..position]).value().is_err());
        }
    }
}
