// Checks that the processes of `--clock mpi` agree. The main thread uses this code.

import CommandOptions
import MPILink
import Measurement
import Messaging
import Planning
import Platform
import Reporting

/// The processes that run this command together. Process 0 prints and writes, and reports the errors of all.
enum Processes {
    /// Nil without `--clock mpi`.
    static var group: ProcessGroup? { console.host?.spansProcesses == false ? nil : MPIWorld.group }
    /// Whether this is one of the processes after process 0.
    static var isFollower: Bool { group?.isLeader == false }

    /// Warns if a launcher has started several processes of a verb that could use MPI but does not. This is not an
    /// error, because a script may give each process its own options.
    static func warnIfAlone(_ verb: Verb) {
        let count = Launcher.processCount()
        guard count > 1, Options.clock.clock.facts.verbs.contains(verb) else { return }
        console.note(
            Note(
                warning:
                    "without \(Options.clock.clock) mpi, each of the \(count) processes runs alone and writes its own "
                    + "results; files of the same name overwrite each other"))
    }

    /// Whether a command line has `--clock mpi`. It is checked before the arguments are parsed.
    static func isAsked(by words: [String]) -> Bool {
        let option = "\(Options.clock.clock)"
        let verbs = Options.clock.clock.facts.verbs.map { $0.rawValue.split(separator: " ").map(String.init) }
        let values = zip(words, words.dropFirst() + [""]).compactMap { word, next -> String? in
            if word == option { return next }
            return word.hasPrefix(option + "=") ? String(word.dropFirst(option.count + 1)) : nil
        }
        return values.last == ClockKind.mpi.rawValue && verbs.contains { words.starts(with: $0) }
            && Set(words).isDisjoint(with: ["-h", "--help", "--help-hidden"])
    }

    // MARK: Agreement

    /// Throws on all processes unless all have the same build, verb and options.
    static func requireSameCommand(_ verb: Verb, _ variants: [GivenOptions]) throws(InputError) {
        let build = "version \(RunEnvironment.version) with the build id \(String(Program.buildID, radix: 16))"
        try group?.requireSame([("the version", build), ("the verb", "`\(verb.rawValue)`")])
        try group?.requireSame([("sweep", Quantity.plural(variants.count, "set") + " of options")])
        for given in variants { try group?.requireSame(sharedOptions(given)) }
    }

    /// The options that must be equal in all processes, as they were typed. The values of file options are left out,
    /// because paths may differ between machines.
    static func sharedOptions(_ given: GivenOptions) -> [(name: String, text: String)] {
        let files = Options.files
        let mayDiffer = Options.output.options.map(\.facts) + [Options.run.placement.facts, files.modelOut.facts]
        return given.all.filter { option, _ in !mayDiffer.contains { $0.name == option.name } }.map { option, text in
            ("\(option)", option.isFlag || option.valueName == "file" ? "\(option)" : "\(option) \(text)")
        }
    }

}

extension GivenOptions {
    /// Which process runs which ranks; nil without `--clock mpi`.
    var processes: RankLayout? {
        guard clockKind == .mpi else { return nil }
        return Processes.group.map { RankLayout($0, ranksPerProcess: self.ranksPerProcess ?? 1) }
    }
}
