// Describes the running program.

internal import CPlatformShims

/// The program of this process.
package enum Program {
    /// The name of the program and its arguments. `CommandLine.arguments` is empty if /proc is not mounted.
    package static var arguments: [String] {
        guard let words = unsafe relaxed_arguments() else { return CommandLine.arguments }
        var all: [String] = []
        while let word = unsafe words[all.count] { all.append(unsafe String(cString: word)) }
        return all
    }

    /// Identifies the build. Copying or stripping the executable does not change it.
    package static var buildID: UInt64 { relaxed_build_id() }
}
