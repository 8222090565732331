//! Passes the permission to start a program on to a scenario with the same protocol.

use crate::scenario::Scenario;
use crate::syntax::resolved::RonValue;
use crate::syntax::source_span::{PermittedProgram, ProgramIdentity};

impl Scenario {
    /// Lets this scenario start its programs if `other` has the same protocol, may start it, and
    /// has each version of this scenario.
    pub fn inherit_permit(&mut self, other: &Scenario) {
        other.permitted_program().iter().for_each(|it| self.use_permit(it));
    }

    /// Returns the program of this scenario, if it has one and may start it.
    #[must_use]
    pub fn permitted_program(&self) -> Option<PermittedProgram> {
        let permit = self.protocol.permit()?;
        let versions = self.program_identities();
        (!versions.is_empty()).then_some(PermittedProgram { versions, permit })
    }

    pub(crate) fn use_permit(&mut self, permitted: &PermittedProgram) {
        let own = self.program_identities();
        if own.first() == permitted.versions.first()
            && own.iter().all(|it| permitted.versions.contains(it))
        {
            self.protocol.grant(permitted.permit);
        }
    }

    /// Returns the program of each version. It is empty if the protocol has no program.
    fn program_identities(&self) -> Vec<ProgramIdentity> {
        let later = self.versions.settings.iter().skip(1);
        let settings = self.settings.protocol().into_iter().chain(later);
        let identity = |(program, settings): (_, &RonValue)| ProgramIdentity {
            settings: canonical_text(settings.clone()),
            program: Clone::clone(program),
        };
        self.protocol.programs().zip(settings).map(identity).collect()
    }
}

/// Returns the text of a protocol's settings, with each path replaced by a hash of the file.
fn canonical_text(mut settings: RonValue) -> String {
    for file in settings.files_mut() {
        file.source_path = file.content_hash();
    }
    settings.to_line()
}
