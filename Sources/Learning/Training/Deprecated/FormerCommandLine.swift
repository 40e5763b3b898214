// Stores the deprecated `TrainingOptions.given`, which Planning declares.

package import Platform

/// The value of `TrainingOptions.given`.
package struct FormerCommandLine: Sendable {
    /// The `GivenOptions`, a type that this module does not know; nil if none were set.
    package let given: (any Sendable)?
    /// The error to throw if one of the given options is invalid.
    package var refusal: InputError?

    package init(given: (any Sendable)? = nil) { self.given = given }
}

extension TrainingOptions {
    package var formerCommandLine: FormerCommandLine {
        get { former.commandLine }
        set { former.commandLine = newValue }
    }
}
