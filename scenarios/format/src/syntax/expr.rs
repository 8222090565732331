//! Expressions over parameters: `ceil(log2(n)) + 4`, `0 < k and k < n - 1`, `2 * timeout + 5ms`.
//!
//! Numbers are `f64`. For determinism, evaluation uses only operations that IEEE 754 specifies
//! exactly, plus the simulator's own `log2` and `ln`. Non-finite results are errors, as are
//! integers that `f64` cannot represent exactly.

use super::amount::{Amount, Quantity, all_units, apply_operator, describe_type};
pub(crate) use super::lexer::{EXACT_INTEGER_MAX, ExprError, INTEGER_LITERAL_MAX};
use std::fmt;
use std::ops::Range;

use kernel::random::detmath;

use super::lexer::{Token, tokenize};

/// A value of a parameter or an expression.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// A finite number.
    Number(f64),
    /// A duration, size or rate.
    Amount(Amount),
    /// A boolean.
    Bool(bool),
    /// A string.
    Text(String),
}

impl Value {
    /// Parses a parameter value from its displayed form.
    #[must_use]
    pub fn parse(text: &str) -> Value {
        match (text, text.parse::<f64>(), Amount::parse(text)) {
            ("true", ..) => Value::Bool(true),
            ("false", ..) => Value::Bool(false),
            (_, Ok(number), _) if format_number(number) == text => Value::Number(number),
            (_, _, Some(amount)) => Value::Amount(amount),
            _ => Value::Text(text.to_owned()),
        }
    }

    /// Returns the number, or the amount in nanoseconds, bytes or bits per second.
    #[must_use]
    pub const fn as_number(&self) -> Option<f64> {
        match self {
            Value::Number(number) => Some(*number),
            Value::Amount(amount) => Some(amount.value),
            Value::Bool(_) | Value::Text(_) => None,
        }
    }
}

/// Formats a number for a resolved scenario. The result parses back to the same number.
pub(crate) fn format_number(number: f64) -> String {
    if number == 0.0 {
        // Normalize negative zero.
        "0".to_owned()
    } else if number.fract() == 0.0 && number.abs() <= EXACT_INTEGER_MAX {
        format!("{number:.0}")
    } else {
        format!("{number:?}")
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Number(number) => f.write_str(&format_number(*number)),
            Value::Amount(amount) => write!(f, "{amount}"),
            Value::Bool(value) => write!(f, "{value}"),
            Value::Text(text) => f.write_str(text),
        }
    }
}

/// The result of looking up a name.
pub(crate) enum Lookup {
    Value(Value),
    Unknown,
    /// The parameter exists, but its own definition is invalid.
    Failed,
}

/// Evaluates an expression.
pub(crate) fn evaluate(
    text: &str,
    lookup: &mut dyn FnMut(&str) -> Lookup,
) -> Result<Value, ExprError> {
    let tokens = tokenize(text)?;
    let mut parser =
        Parser { tokens: &tokens, position: 0, end: text.len(), depth: 0, skip_depth: 0, lookup };
    let value = parser.parse_expression()?;
    match parser.peek() {
        None => Ok(value),
        Some((Token::Symbol("<" | "<=" | ">" | ">=" | "==" | "!="), range)) => {
            let message = "comparisons cannot be chained: write `a < b and b < c`".to_owned();
            Err(ExprError::Invalid(range, message))
        }
        Some((Token::Name("if" | "when"), range)) => Err(ExprError::Invalid(
            range,
            "the condition of an assertion starts with `where`".to_owned(),
        )),
        Some((_, range)) => {
            Err(ExprError::Invalid(range, "unexpected token after the expression".to_owned()))
        }
    }
}

/// Evaluates `text` to a number. `known` looks up the names in it. Returns `None` on any error.
#[must_use]
pub fn evaluate_formula(text: &str, known: &dyn Fn(&str) -> Option<f64>) -> Option<f64> {
    let mut lookup = |name: &str| match known(name) {
        Some(number) => Lookup::Value(Value::Number(number)),
        None => Lookup::Unknown,
    };
    match evaluate(text, &mut lookup) {
        Ok(Value::Number(number)) => Some(number),
        _ => None,
    }
}

/// The names of the built-in functions.
pub(crate) const FUNCTIONS: [&str; 9] =
    ["min", "max", "abs", "floor", "ceil", "round", "sqrt", "log2", "ln"];

/// Maximum nesting depth of an expression.
const DEPTH_MAX: u32 = 64;

struct Parser<'p> {
    tokens: &'p [(Token<'p>, Range<usize>)],
    position: usize,
    end: usize,
    depth: u32,
    /// Nonzero inside the short-circuited operand of `and` or `or`, which is parsed but not
    /// evaluated.
    skip_depth: u32,
    lookup: &'p mut dyn FnMut(&str) -> Lookup,
}

type EvalResult = Result<Value, ExprError>;

impl<'p> Parser<'p> {
    fn peek(&self) -> Option<(Token<'p>, Range<usize>)> {
        self.tokens.get(self.position).cloned()
    }

    /// Consumes the next token if it is one of the operators or keywords in `candidates`.
    fn accept(&mut self, candidates: &[&'static str]) -> Option<(&'static str, Range<usize>)> {
        let (token, range) = self.peek()?;
        let (Token::Symbol(text) | Token::Name(text)) = token else {
            return None;
        };
        let found = candidates.iter().find(|operator| **operator == text)?;
        self.position += 1;
        Some((found, range))
    }

    fn parse_expression(&mut self) -> EvalResult {
        self.nested(Self::parse_or)
    }

    fn nested(&mut self, parse: fn(&mut Self) -> EvalResult) -> EvalResult {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(ExprError::Invalid(
                self.current_range(),
                format!("nested more than {DEPTH_MAX} levels deep"),
            ));
        }
        let value = parse(self);
        self.depth -= 1;
        value
    }

    /// Returns the byte range of the next token. If no token remains, returns an empty range at the
    /// end of the input.
    fn current_range(&self) -> Range<usize> {
        self.peek().map_or(self.end..self.end, |(_, range)| range)
    }

    fn parse_or(&mut self) -> EvalResult {
        let mut left = self.parse_and()?;
        while let Some((_, range)) = self.accept(&["or"]) {
            let known = self.expect_bool(&left, &range)?;
            let right = self.parse_operand(known, Self::parse_and)?;
            left = Value::Bool(self.expect_bool(&right, &range)? || known);
        }
        Ok(left)
    }

    fn parse_and(&mut self) -> EvalResult {
        let mut left = self.parse_not()?;
        while let Some((_, range)) = self.accept(&["and"]) {
            let known = self.expect_bool(&left, &range)?;
            let right = self.parse_operand(!known, Self::parse_not)?;
            left = Value::Bool(self.expect_bool(&right, &range)? && known);
        }
        Ok(left)
    }

    fn parse_operand(
        &mut self,
        is_short_circuited: bool,
        read: impl FnOnce(&mut Self) -> EvalResult,
    ) -> EvalResult {
        self.skip_depth += u32::from(is_short_circuited);
        let value = read(self);
        self.skip_depth -= u32::from(is_short_circuited);
        value
    }

    fn parse_not(&mut self) -> EvalResult {
        let mut is_negated = false;
        let mut last = None;
        while let Some((_, range)) = self.accept(&["not"]) {
            is_negated = !is_negated;
            last = Some(range);
        }
        let value = self.parse_comparison()?;
        match last {
            Some(range) => Ok(Value::Bool(self.expect_bool(&value, &range)? != is_negated)),
            None => Ok(value),
        }
    }

    fn parse_comparison(&mut self) -> EvalResult {
        let left = self.parse_sum()?;
        let Some((operator, range)) = self.accept(&["<=", ">=", "==", "!=", "<", ">"]) else {
            return Ok(left);
        };
        let right = self.parse_sum()?;
        let equal = match (&left, &right) {
            _ if self.skip_depth > 0 => false,
            (Value::Number(a), Value::Number(b)) => a == b,
            (Value::Bool(a), Value::Bool(b)) => a == b,
            (Value::Text(a), Value::Text(b)) => a == b,
            (Value::Amount(a), Value::Amount(b)) if a.dimension == b.dimension => a == b,
            _ => {
                return Err(ExprError::Invalid(
                    range,
                    format!("`{operator}` cannot compare values of different types"),
                ));
            }
        };
        Ok(Value::Bool(match operator {
            "==" => equal,
            "!=" => !equal,
            _ => {
                let (a, _) = self.expect_quantity(&left, &range)?;
                let (b, _) = self.expect_quantity(&right, &range)?;
                match operator {
                    "<" => a < b,
                    "<=" => a <= b,
                    ">" => a > b,
                    _ => a >= b,
                }
            }
        }))
    }

    fn parse_sum(&mut self) -> EvalResult {
        let mut left = self.parse_product()?;
        while let Some((operator, range)) = self.accept(&["+", "-"]) {
            let right = self.parse_product()?;
            left = self.apply_arithmetic(operator, &left, &right, range)?;
        }
        Ok(left)
    }

    fn parse_product(&mut self) -> EvalResult {
        let mut left = self.parse_unary()?;
        while let Some((operator, range)) = self.accept(&["*", "/", "%"]) {
            let right = self.parse_unary()?;
            left = self.apply_arithmetic(operator, &left, &right, range)?;
        }
        Ok(left)
    }

    fn parse_unary(&mut self) -> EvalResult {
        let mut minus = None;
        let mut negative = false;
        while let Some((_, range)) = self.accept(&["-"]) {
            negative = !negative;
            minus = Some(range);
        }
        let value = self.parse_power()?;
        match minus {
            Some(range) => {
                let (number, unit) = self.expect_quantity(&value, &range)?;
                Ok(quantity_to_value((if negative { 0.0 - number } else { number }, unit)))
            }
            None => Ok(value),
        }
    }

    /// Parses `a ^ b`, which binds more tightly than a sign and associates to the right.
    fn parse_power(&mut self) -> EvalResult {
        let base = self.parse_atom()?;
        let Some((operator, range)) = self.accept(&["^"]) else { return Ok(base) };
        let exponent = self.nested(Self::parse_unary)?;
        self.apply_arithmetic(operator, &base, &exponent, range)
    }

    fn parse_atom(&mut self) -> EvalResult {
        let Some((token, range)) = self.peek() else {
            return Err(ExprError::Invalid(self.current_range(), "expected a value".to_owned()));
        };
        self.position += 1;
        match token {
            Token::Number(number) => Ok(Value::Number(number)),
            Token::Quantity(text) => match Amount::parse(text) {
                Some(amount) => Ok(Value::Amount(amount)),
                None => {
                    let units = super::message_text::join_names(all_units());
                    let message = format!("expected one of the units {units}");
                    Err(ExprError::Invalid(range, message))
                }
            },
            Token::Name("true") => Ok(Value::Bool(true)),
            Token::Name("false") => Ok(Value::Bool(false)),
            Token::Name(name @ ("and" | "or" | "not")) => {
                Err(ExprError::Invalid(range, format!("`{name}` requires two operands")))
            }
            Token::Name(name) => match self.accept(&["("]) {
                Some(_) => self.parse_call(name, range),
                None => match (self.lookup)(name) {
                    Lookup::Value(value) => Ok(value),
                    Lookup::Unknown => Err(ExprError::UnknownName(range, name.to_owned())),
                    Lookup::Failed => Err(ExprError::AlreadyReported),
                },
            },
            Token::Symbol("(") => {
                let value = self.parse_expression()?;
                self.expect_closing_paren(range)?;
                Ok(value)
            }
            Token::Symbol(operator) => {
                self.position -= 1;
                Err(ExprError::Invalid(range, format!("expected a value before `{operator}`")))
            }
        }
    }

    fn expect_closing_paren(&mut self, open: Range<usize>) -> Result<(), ExprError> {
        match self.accept(&[")"]) {
            Some(_) => Ok(()),
            None => Err(ExprError::Invalid(open, "unclosed parenthesis".to_owned())),
        }
    }

    fn parse_call(&mut self, name: &str, range: Range<usize>) -> EvalResult {
        if !FUNCTIONS.contains(&name) {
            return Err(ExprError::UnknownName(range, name.to_owned()));
        }
        let mut arguments = Vec::new();
        let mut unit = None;
        loop {
            let value = self.parse_expression()?;
            let (number, dimension) = self.expect_quantity(&value, &range)?;
            if arguments.is_empty() {
                unit = dimension;
            } else if dimension != unit && self.skip_depth == 0 {
                let message = format!("the arguments of `{name}` must have the same type");
                return Err(ExprError::Invalid(range, message));
            }
            arguments.push(number);
            if self.accept(&[","]).is_none() {
                break;
            }
        }
        self.expect_closing_paren(range.clone())?;
        if self.skip_depth > 0 {
            return Ok(Value::Number(0.0));
        }
        let error = |message: String| Err(ExprError::Invalid(range.clone(), message));
        if unit.is_some() && !matches!(name, "min" | "max" | "abs") {
            let message = format!(
                "`{name}` takes a number without a unit: divide by the unit, as in `x / 1ms`"
            );
            return error(message);
        }
        let value = match (name, arguments.as_slice()) {
            ("min", [first, rest @ ..]) if !rest.is_empty() => {
                rest.iter().fold(*first, |a, b| if *b < a { *b } else { a })
            }
            ("max", [first, rest @ ..]) if !rest.is_empty() => {
                rest.iter().fold(*first, |a, b| if *b > a { *b } else { a })
            }
            ("min" | "max", _) => return error(format!("`{name}` takes at least two numbers")),
            ("abs", [x]) => x.abs(),
            ("floor", [x]) => x.floor(),
            ("ceil", [x]) => x.ceil(),
            ("round", [x]) => x.round(),
            ("sqrt", [x]) if *x >= 0.0 => x.sqrt(),
            ("log2", [x]) if *x > 0.0 => detmath::log2(*x),
            ("ln", [x]) if *x > 0.0 => detmath::ln(*x),
            ("sqrt", [x]) => {
                return error(format!("the square root of {} is undefined", format_number(*x)));
            }
            ("log2" | "ln", [x]) => {
                return error(format!("the logarithm of {} is undefined", format_number(*x)));
            }
            _ => return error(format!("`{name}` takes one number")),
        };
        Ok(quantity_to_value((value, unit)))
    }

    fn apply_arithmetic(
        &self,
        operator: &str,
        left: &Value,
        right: &Value,
        range: Range<usize>,
    ) -> EvalResult {
        let a = self.expect_quantity(left, &range)?;
        let b = self.expect_quantity(right, &range)?;
        if self.skip_depth > 0 {
            return Ok(Value::Number(0.0));
        }
        let error = |message: &str| Err(ExprError::Invalid(range, message.to_owned()));
        if matches!(operator, "/" | "%") && b.0 == 0.0 {
            return error("division by zero");
        }
        match apply_operator(operator, a, b) {
            None => error(&format!(
                "cannot apply `{operator}` to {} and {}",
                describe_type(a),
                describe_type(b)
            )),
            Some((number, _)) if !number.is_finite() => {
                error("the result is too large or undefined")
            }
            Some(result) => Ok(quantity_to_value(result)),
        }
    }

    /// Converts a value to a number and its dimension, or fails if the value is not numeric.
    fn expect_quantity(&self, value: &Value, range: &Range<usize>) -> Result<Quantity, ExprError> {
        match value {
            Value::Number(number) => Ok((*number, None)),
            Value::Amount(amount) => Ok((amount.value, Some(amount.dimension))),
            _ if self.skip_depth > 0 => Ok((0.0, None)),
            other => Err(ExprError::Invalid(
                range.clone(),
                format!(
                    "expected a number, found `{}`",
                    super::message_text::sanitize_input(&other.to_string())
                ),
            )),
        }
    }

    fn expect_bool(&self, value: &Value, range: &Range<usize>) -> Result<bool, ExprError> {
        match value {
            Value::Bool(value) => Ok(*value),
            _ if self.skip_depth > 0 => Ok(false),
            other => Err(ExprError::Invalid(
                range.clone(),
                format!(
                    "expected true or false, found `{}`",
                    super::message_text::sanitize_input(&other.to_string())
                ),
            )),
        }
    }
}

fn quantity_to_value((value, dimension): Quantity) -> Value {
    match dimension {
        Some(dimension) => Value::Amount(Amount { value, dimension }),
        None => Value::Number(value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(text: &str) -> Result<Value, ExprError> {
        evaluate(text, &mut |name| match name {
            "n" => Lookup::Value(Value::Number(10_000.0)),
            "k" => Lookup::Value(Value::Number(0.0)),
            "mode" => Lookup::Value(Value::Text("ring".to_owned())),
            _ => Lookup::Unknown,
        })
    }

    #[test]
    fn evaluates_arithmetic_and_logic() {
        for (text, expected) in [
            ("ceil(log2(n)) + 4", 18.0),
            ("floor((7 - 1) / 3)", 2.0),
            ("2 + 3 * 4 - 10 % 4", 12.0),
            ("-2 - -3", 1.0),
            ("min(3, 1, 2) + max(1, 2)", 3.0),
            ("round(2.5) + abs(-1) + sqrt(16)", 8.0),
            ("1e3 + 10_000 + .5", 11_000.5),
            ("log2(8)", 3.0),
            ("-2^2 + 2^3^2 + 2·3² − 1", 525.0),
            ("4^-1 + 0^0", 1.25),
            ("90% * 10 + 7%4 + 7% 4", 15.0),
            ("12.3%", 0.123),
        ] {
            assert_eq!(value(text), Ok(Value::Number(expected)), "{text}");
        }
        for (text, expected) in [
            ("0 < k and n / k > 2", false),
            ("k == 0 or n / k > 2", true),
            ("not k == 0 or true", true),
            ("not not (1 < 2)", true),
            ("mode == mode", true),
        ] {
            assert_eq!(value(text), Ok(Value::Bool(expected)), "{text}");
        }
    }

    #[test]
    fn amounts_keep_their_units() {
        for (text, expected) in [
            ("10s / 4", "2500ms"),
            ("3 * 1ms + 5us", "3005us"),
            ("-(2 * 250ms)", "-500ms"),
            ("max(5ms, 1s / 100)", "10ms"),
            ("1MiB / 8Mbit/s", "1048576us"),
            ("10Mbit/s * 2s", "2500000B"),
            ("2 * 10Mbit/s", "20Mbit/s"),
            ("20ms / 5ms", "4"),
            ("7ms % 5ms", "2ms"),
            ("15ms < 1s and 2GiB == 2048MiB", "true"),
        ] {
            let value = value(text).map(|value| value.to_string());
            assert_eq!(value, Ok(expected.to_owned()), "{text}");
        }
        for text in ["5ms + 3", "2 / 5ms", "5ms * 5ms", "5ms < 3", "sqrt(4s)", "max(1, 2ms)", "5xs"]
        {
            assert!(matches!(value(text), Err(ExprError::Invalid(..))), "{text}");
        }
    }

    #[test]
    fn errors_point_at_the_offending_token() {
        for (text, range) in [
            ("n / k", 2..3),
            ("1 +", 3..3),
            ("(1 + 2", 0..1),
            ("0 < k < 5", 6..7),
            ("sqrt(-1)", 0..4),
            ("log2(k)", 0..4),
            ("1e400", 0..5),
            ("9007199254740993", 0..16),
            ("1e300 * 1e300", 6..7),
            ("mode + 1", 5..6),
            ("n && k", 2..3),
            ("5xs", 0..3),
            ("n n", 2..3),
            ("", 0..0),
            ("abs(1, 2)", 0..3),
            ("3 and 4", 2..5),
        ] {
            match value(text) {
                Err(ExprError::Invalid(actual_range, _)) => {
                    assert_eq!(actual_range, range, "{text}")
                }
                other => panic!("{text}: {other:?}"),
            }
        }
        assert_eq!(value("2 * fanuot"), Err(ExprError::UnknownName(4..10, "fanuot".to_owned())));
        assert_eq!(value("sin(1)"), Err(ExprError::UnknownName(0..3, "sin".to_owned())));
        assert!(matches!(value(&"(".repeat(100_000)), Err(ExprError::Invalid(..))));
        assert!(matches!(value(&"-".repeat(100_000)), Err(ExprError::Invalid(..))));
    }

    #[test]
    fn numbers_round_trip() {
        for number in [0.0, -0.0, 1.0, -3.0, 0.1, 1e300, 5e-324, EXACT_INTEGER_MAX, 1.0 / 3.0] {
            let text = format_number(number);
            assert_eq!(text.parse::<f64>().unwrap(), number, "{text}");
        }
        assert_eq!(format_number(-0.0), "0");
        assert_eq!(format_number(-30.0), "-30");
    }
}
