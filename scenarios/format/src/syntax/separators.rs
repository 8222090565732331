//! Commas that could separate either the digits of a number or the items of a list.

/// Checks that a list of seeds cannot be read as a number with thousands separators.
///
/// # Errors
/// Returns a spelling for each meaning.
pub fn check_seed_separators(text: &str) -> Result<(), String> {
    let last = text.rsplit("..=").next().unwrap_or(text).trim();
    let groups: Vec<&str> = last.split(',').collect();
    let is_number = matches!(&groups[..], [first, later @ ..] if !later.is_empty()
        && is_digits(first) && first.len() <= 3 && !first.starts_with('0')
        && later.iter().all(|group| is_digits(group) && group.len() == 3));
    if is_number { Err(both_spellings(text)) } else { check_list_separators(text) }
}

/// Checks that no item of a list has a leading zero and directly follows a number, as in `10,000`.
///
/// # Errors
/// Returns a spelling for each meaning.
pub(crate) fn check_list_separators(text: &str) -> Result<(), String> {
    let is_split = |[before, after]: &[&str; 2]| {
        let number = before.rsplit([' ', '[', '=']).next().unwrap_or(before);
        is_digits(number) && has_leading_zero(after.trim_start())
    };
    let items: Vec<&str> = text.split(',').collect();
    if !text.contains(['"', '\'']) && items.array_windows().any(is_split) {
        return Err(both_spellings(text));
    }
    Ok(())
}

fn both_spellings(text: &str) -> String {
    let inner = text.trim().trim_matches(['[', ']']);
    let items = inner.split(',').map(str::trim).map(|mut item| {
        while has_leading_zero(item) {
            item = &item[1..];
        }
        item
    });
    let list = Vec::from_iter(items).join(", ");
    let mut groups = inner.split(',').map(str::trim);
    let mut joined = groups.next().unwrap_or_default().to_owned();
    for group in groups {
        // Only a comma before three digits can separate thousands.
        let digits = group.bytes().take_while(u8::is_ascii_digit).count();
        joined += if digits == 3 { "" } else { "," };
        joined += group;
    }
    if joined.split(',').any(has_leading_zero) {
        joined.retain(|character| character != ',');
    }
    format!(
        "a comma separates values, so write `{joined}` for one number, or `[{list}]` for a list"
    )
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn has_leading_zero(item: &str) -> bool {
    matches!(item.as_bytes(), [b'0', b'0'..=b'9', ..])
}
