//! Finds the floating-point fields of a payload, for which its derives would give many errors.

use syn::{Data, DeriveInput, Error, GenericArgument, PathArguments, Type, parse_quote};

/// The types that have a total order only if their contents do. Another wrapper could supply one.
const CONTAINERS: [&str; 8] =
    ["Option", "Box", "Rc", "Arc", "Vec", "VecDeque", "BTreeMap", "BTreeSet"];

/// Replaces each such field's number by `Float`, and returns one error for the first.
pub(crate) fn replace_floats(input: &mut DeriveInput) -> Option<Error> {
    let fields = match &mut input.data {
        Data::Struct(data) => Vec::from_iter(&mut data.fields),
        Data::Enum(data) => {
            data.variants.iter_mut().flat_map(|variant| &mut variant.fields).collect()
        }
        Data::Union(_) => Vec::new(),
    };
    let mut error = None;
    fields.into_iter().for_each(|field| replace_in(&mut field.ty, &mut error));
    error
}

fn replace_in(field: &mut Type, error: &mut Option<Error>) {
    match field {
        Type::Path(path) if path.path.is_ident("f64") || path.path.is_ident("f32") => {
            let message = "a payload needs a total order, so use `Float` in place of this type, as in \
                `Float(0.5)`";
            error.get_or_insert_with(|| Error::new_spanned(&*path, message));
            *field = parse_quote!(::stormglass::prelude::Float);
        }
        Type::Path(path) => {
            if let Some(last) = path.path.segments.last_mut()
                && CONTAINERS.iter().any(|name| last.ident == name)
                && let PathArguments::AngleBracketed(arguments) = &mut last.arguments
            {
                for argument in &mut arguments.args {
                    if let GenericArgument::Type(inner) = argument {
                        replace_in(inner, error);
                    }
                }
            }
        }
        Type::Array(array) => replace_in(&mut array.elem, error),
        Type::Tuple(tuple) => tuple.elems.iter_mut().for_each(|inner| replace_in(inner, error)),
        _ => (),
    }
}
