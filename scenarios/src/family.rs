//! What scenarios know of a port: what can be asked there, what is promised, and what can be measured.

use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::port::Port;
use sim_core::kernel::property::{About, Kind, Metric, Property, Quiescence};
use sim_core::kernel::time::Span;

use crate::format::{Fields, Variation};

/// A port that scenarios can use, shared by all protocols that offer it. Each request, property and metric is declared here, and
/// nowhere else.
#[diagnostic::on_unimplemented(
    message = "scenarios do not know the port `{Self}`",
    label = "this port has no workload and no properties",
    note = "a recipe offers a port of the `protocols` crate, such as `Multicast<Text, Reliable>`, or one of its own: \
            `impl Family for {Self}` says what can be asked, judged and measured there"
)]
pub trait Family: Port<Request: Send + Sync> {
    /// The operations of a workload: `Multicast`.
    const OPERATIONS: &'static [&'static str];

    /// The operations that `check --vary-settings` adds to a workload. It replaces `{n}` with a unique number and `{node}` with a
    /// random node.
    const SAMPLE_OPERATIONS: &'static [Variation] = &[];

    /// All that is said there is that a message is delivered: then runs have a metric `deliveries`.
    const DELIVERS: bool = false;

    /// Reads one operation, `Multicast("hello")`; `None` if it is not one of [`Family::OPERATIONS`].
    fn read(operation: &mut Fields<'_>) -> Option<Self::Request>;

    /// What a repeated job asks for the n-th time after the first. Most properties tell messages by what they say, so each time
    /// something else should be said.
    fn again(request: &Self::Request, _n: u64) -> Self::Request {
        request.clone()
    }

    /// What can be asked of it.
    fn properties() -> Vec<Judge<Self>>;

    /// Those of them that only several processes together can violate, as agreement: nobody can say whose fault it is.
    const BETWEEN_PROCESSES: &'static [&'static str] = &[];

    /// Does it promise all of them, or are there some that only hold now and then?
    fn promises(_property: &str) -> bool {
        true
    }

    /// Who measures what at it.
    fn observers() -> Vec<Observer<Self>> {
        Vec::new()
    }
}

/// Makes the checker of a property for a cluster with this overlay.
pub type Checker<P> = dyn Fn(&Overlay) -> Box<dyn Property<P>>;

/// A property of a port, and who checks it.
pub struct Judge<P: Port> {
    /// Its name, kind and meaning.
    pub about: About,
    /// Makes its checker for a cluster with this overlay.
    pub checker: Box<Checker<P>>,
}

impl<P: Port> Judge<P> {
    /// Nothing bad ever happens: `always name`.
    pub fn safety<J: Property<P> + 'static>(
        name: &'static str,
        meaning: &'static str,
        checker: impl Fn(&Overlay) -> J + 'static,
    ) -> Judge<P> {
        Judge::new(About::new(name, Kind::Safety, meaning), checker)
    }

    /// Something good happens in the end: `eventually name within 1s`.
    pub fn liveness<J: Property<P> + 'static>(
        name: &'static str,
        meaning: &'static str,
        checker: impl Fn(&Overlay) -> J + 'static,
    ) -> Judge<P> {
        Judge::new(About::new(name, Kind::Liveness, meaning), checker)
    }

    /// The property `about` of a cluster, judged by the property that `checker` makes.
    pub fn new<J: Property<P> + 'static>(
        about: About,
        checker: impl Fn(&Overlay) -> J + 'static,
    ) -> Judge<P> {
        Judge {
            about,
            checker: Box::new(move |overlay| Box::new(checker(overlay))),
        }
    }
}

/// A property that finds figures instead of a verdict. It watches a run only if somebody asks for one of them.
pub struct Observer<P: Port> {
    /// What it finds.
    pub metrics: &'static [Metric],
    /// Makes it for a cluster with this overlay, and a protocol whose rounds take so long, if it goes by rounds.
    pub observer: fn(&Overlay, Option<Span>) -> Box<dyn Property<P>>,
}

/// What can be asked of every protocol with this port: what that promises, and quiescence, which belongs to every port.
pub(crate) fn judges<P: Family>() -> Vec<Judge<P>> {
    let mut all = P::properties();
    all.push(Judge::new(Quiescence::ABOUT, |_| Quiescence::default()));
    all
}
