use std::collections::BTreeMap;
use std::num::NonZeroU32;

use super::*;

/// Declares a type that only has a shape.
macro_rules! shape {
    ($($item:item)*) => {{
        $(#[derive(Deserialize, Serialize)] $item)*
        Shape::of::<T>()
    }};
}

#[test]
fn the_documented_changes_are_compatible_in_both_directions() {
    let old = shape! {
        enum T { Vote { term: u32, voter: Option<u16> }, Entries(Vec<(i32, String)>), Reset }
    };
    let new = shape! {
        enum T { Ballot { round: Round, voter: Option<u64> }, Entries(Map), Reset, Compact(bool) }
        struct Round(u64);
        struct Map { entries: BTreeMap<i64, String> }
    };
    assert_eq!((new.conflict_with(&old), old.conflict_with(&new)), (None, None));
}

#[test]
fn any_other_change_is_a_conflict() {
    let old = shape! { enum T { Idle, Vote { term: u32, index: u32, flags: u8 }, Reset } };
    let changes = [
        (
            shape! { enum T { Idle, Vote { index: u32, term: u32, flags: u8 }, Reset } },
            "`Vote.index` has moved",
        ),
        (
            shape! { enum T { Reset, Vote { term: u32, index: u32, flags: u8 }, Idle } },
            "`Reset` has moved",
        ),
        (
            shape! { enum T { Idle, Vote { term: u32, index: u32, flags: u8 }, New, Reset } },
            "`Reset` has moved",
        ),
        (
            shape! { enum T { Idle, Vote { term: i32, index: u32, flags: u8 }, Reset } },
            "is a signed integer",
        ),
        (
            shape! { enum T { Idle, Vote { term: u32, index: u32, flags: u16 }, Reset } },
            "`Vote.flags` was a `u8`",
        ),
        (
            shape! { enum T { Idle, Vote { term: Option<u32>, index: u32, flags: u8 }, Reset } },
            "is an `Option`",
        ),
        (
            shape! { enum T { Idle, Vote { term: u32, index: u32 }, Reset } },
            "is a value with 2 fields",
        ),
    ];
    for (new, expected) in changes {
        let conflict = new.conflict_with(&old).unwrap_or_default();
        assert!(conflict.contains(expected), "{conflict:?} should have {expected}");
    }
}

#[test]
fn a_change_is_found_behind_recursion_and_validation() {
    macro_rules! tree {
        ($($fields:tt)*) => {
            shape! {
                struct T { id: NonZeroU32, never: Option<Never>, root: BTreeMap<String, Tree> }
                enum Tree { Branch { left: Box<Tree>, more: Vec<Tree>, data: Data }, Leaf }
                enum Never {}
                struct Data { $($fields)* }
            }
        };
    }
    let old = tree!(first: u32, second: u32);
    assert_eq!(old.conflict_with(&old), None);
    let conflict = tree!(second: u32, first: u32).conflict_with(&old).unwrap();
    assert!(conflict.contains("data.second` has moved from position 1 to 0"), "{conflict}");
}

mod generated {
    use proptest::prelude::*;

    use super::*;

    fn members(shapes: Vec<Shape>) -> Vec<(String, Shape)> {
        shapes.into_iter().enumerate().map(|(index, shape)| (format!("m{index}"), shape)).collect()
    }

    fn shapes() -> impl Strategy<Value = Shape> {
        let scalars = prop::sample::select(&[Scalar::Bool, Scalar::Unsigned, Scalar::Signed][..]);
        scalars.prop_map(Shape::Scalar).prop_recursive(4, 30, 4, |inner| {
            let several = || prop::collection::vec(inner.clone(), 2..4).prop_map(members);
            prop_oneof![
                inner.clone().prop_map(|shape| Shape::Optional(Box::new(shape))),
                inner.clone().prop_map(|shape| Shape::List(Box::new(shape))),
                several().prop_map(Shape::Fields),
                several().prop_map(Shape::Variants),
            ]
        })
    }

    /// Calls `change` on each list of fields or variants, and says whether it is the latter.
    fn edit(shape: &mut Shape, change: &mut impl FnMut(&mut Vec<(String, Shape)>, bool)) {
        let is_enum = matches!(shape, Shape::Variants(_));
        match shape {
            Shape::Optional(inner) | Shape::List(inner) => edit(inner, change),
            Shape::Fields(members) | Shape::Variants(members) => {
                members.iter_mut().for_each(|(_, member)| edit(member, change));
                change(members, is_enum);
            }
            _ => (),
        }
    }

    proptest! {
        #[test]
        fn only_a_move_conflicts(old in shapes(), choices: u64, moved in 0..4_usize) {
            let mut new = old.clone();
            let mut choices = (0..64).cycle().map(|bit| choices >> bit & 1 == 1);
            let mut lists = 0;
            edit(&mut new, &mut |members, is_enum| {
                if lists == moved {
                    members.swap(0, 1);
                } else if choices.next().unwrap() {
                    members[0].0 += "_renamed";
                }
                lists += 1;
                if is_enum && choices.next().unwrap() {
                    members.push(("appended".to_owned(), Shape::Scalar(Scalar::Byte)));
                }
            });
            prop_assert_eq!(new.conflict_with(&old).is_some(), moved < lists);
        }
    }
}
