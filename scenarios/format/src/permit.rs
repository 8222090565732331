//! Passes the permission to start a program on to a scenario with the same protocol.

use crate::scenario::Scenario;
use crate::syntax::source_span::PermittedProgram;

impl Scenario {
    /// Lets this scenario start its program if `other` may start the same one, with the same
    /// settings.
    pub fn inherit_permit(&mut self, other: &Scenario) {
        other.permitted_program().iter().for_each(|it| self.use_permit(it));
    }

    /// Returns the program of this scenario, if it has one and may start it.
    #[must_use]
    pub fn permitted_program(&self) -> Option<PermittedProgram> {
        let program = self.protocol.hosting.program.clone()?;
        let permit = self.protocol.permit()?;
        Some(PermittedProgram { settings: self.protocol_identity(), program, permit })
    }

    pub(crate) fn use_permit(&mut self, permitted: &PermittedProgram) {
        let PermittedProgram { settings, program, permit } = permitted;
        // The settings do not identify a directory, but the program has its absolute path.
        if self.protocol.hosting.program.as_ref() == Some(program)
            && self.protocol_identity() == *settings
        {
            self.protocol.grant(*permit);
        }
    }

    /// Returns the protocol and its settings, with each path replaced by a hash of the file.
    fn protocol_identity(&self) -> Option<String> {
        let mut protocol = self.settings.protocol()?.clone();
        for file in protocol.files_mut() {
            file.source_path = file.content_hash();
        }
        Some(protocol.to_line())
    }
}
