// Runs the verb of a command line on the main thread, and turns its errors into one line and an exit code.
// Each verb has a folder; the folder Plan turns options into checked plans.

import ArgumentParser
import CommandOptions
import Compression
import Datasets
import Glibc
import Graphs
import MPILink
import Platform
import Reporting
import Training

/// Runs the command line of this process, and ends the process. The caller must have checked the processor.
package func runCommandLine() -> Never { exit(runCommandLine(Program.arguments)) }

/// Runs a command line, which begins with the program's name, with the streams and signals of this process. Returns the
/// exit code.
package func runCommandLine(_ words: [String]) -> Int32 {
    // Ignore SIGXFSZ, so that exceeding the file size limit gives an error message instead of killing the process.
    signal(SIGXFSZ, SIG_IGN)
    Interruption.endAtOnce()
    ClosedPipes.tolerate()
    Suspensions.watch()
    MallocArenas.fitAddressLimit()
    let console = ProcessConsole(commandLine: words)
    let code = Relaxed.run(on: console)
    _ = console.flush()
    // If a pipe was closed, this ends the process as it would end other programs. A failure keeps its own exit code.
    if code == 0 { ClosedPipes.stopTolerating() }
    return code
}

/// The root command, which lists all verbs.
struct Relaxed: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "relaxed", abstract: "Train with asynchronous SGD, and measure how stale its gradients are.",
        discussion: """
            Start with `relaxed staleness` or `relaxed train`. Both use bundled data if you name no file. "The book" is \
            Distributed Learning Systems with First-order Methods, by Liu and Zhang.
            """,
        version: RunEnvironment.version,
        groupedSubcommands: [
            CommandGroup(
                name: "Measuring",
                subcommands: [StalenessCommand.self, BenchCommand.self, SurveyCommand.self, ReportCommand.self]),
            CommandGroup(name: "Training", subcommands: [TrainCommand.self, PredictCommand.self, DataCommand.self]),
            CommandGroup(
                name: "Modelling",
                subcommands: [AdviseCommand.self, SimulateCommand.self, TopologyCommand.self, TheoryCommand.self]),
            CommandGroup(
                name: "Reference",
                subcommands: [AlgorithmsCommand.self, CodecsCommand.self, MachineCommand.self, SchemaCommand.self]),
        ])

    /// Runs the console's command line. Returns the exit code: 0 for success, 1 if the run failed, 2 for unusable
    /// arguments or input. For any other exit code the verb throws `ExitCode`.
    static func run(on console: any Console) -> Int32 {
        let words = Array(console.commandLine.dropFirst())
        let files = InputFiles { (path, expected, limit) throws(InputError) in
            try TextFile.decoded(path, encoding: nil, expected: expected, atMost: limit).bytes
        }
        return boundConsole.withValue(console) { StageClock().serve { files.serve { run(words) } } }
    }

    private static func run(_ words: [String]) -> Int32 {
        var command: any ParsableCommand
        var words = words
        do {
            // Reading this value limits OpenBLAS to one thread. Its idle threads would disturb measurements.
            _ = SquareMatrix.limitBLASToOneThread
            words = try ArgumentFile.expanding(words)
            // Start MPI before parsing the arguments, so that only one process reports a mistake in them.
            if Processes.isAsked(by: words) { try MPIWorld.start(isShared: false) }
        } catch {
            defer { Launcher.endOthers() }
            return end(error, code: 2, words)
        }
        do {
            command = try self.command(words)
            if let command = command as? any VerbCommand { try command.joinOtherProcesses() }
        } catch {
            return end(error, code: 2, words)
        }
        do {
            try command.run()
        } catch {
            return end(error, code: code(of: error), words)
        }
        MPIWorld.end()
        // Some output may still be in a buffer, and writing it can fail.
        if console.flush() == nil || ClosedPipes.hasOccurred { return 0 }
        say("error: standard output could not be written")
        return 1
    }

    /// The exit code for an error that a running verb threw: 2 for unusable input, otherwise 1.
    static func code(of error: any Error) -> Int32 { error is InputError || error is ValidationError ? 2 : 1 }

    /// Returns the verb with its options. Throws if the arguments are invalid, before the verb reads any file.
    static func command(_ words: [String]) throws -> any ParsableCommand {
        try checkVerb(words)
        let command = try parsed(words)
        try (command as? any VerbCommand)?.check()
        // `--algorithm help` lists the algorithms. Benchmarks use that option for their collectives instead.
        if (command as? any VerbCommand)?.given.algorithm == "help", words.first != "bench" {
            return try parseAsRoot(["algorithms"])
        }
        return command
    }

    /// Throws if a word in the place of a verb is not a verb.
    private static func checkVerb(_ arguments: some Sequence<String>) throws(InputError) {
        var verbs = configuration.subcommands.map { $0.configuration }
        var path = ["relaxed"]
        for word in arguments {
            // ArgumentParser handles `relaxed help VERB`.
            let isHelpVerb = path.count == 1 && word == "help"
            if verbs.isEmpty || word.hasPrefix("-") || isHelpVerb { return }
            guard let verb = verbs.first(where: { $0.commandName == word }) else {
                throw InputError(
                    at: path.joined(separator: " "), unknown: word, expected: verbs.compactMap(\.commandName),
                    as: "a verb: ")
            }
            verbs = verb.subcommands.map { $0.configuration }
            path.append(word)
        }
    }

    /// Prints a line to standard error, to keep it out of tables and JSON. The line may quote text from files, which is
    /// escaped.
    static func say(_ line: String) { console.say(line.printable + "\n") }

    /// Reports the error, and returns the exit code.
    private static func end(_ error: any Error, code: Int32, _ words: [String]) -> Int32 {
        if let requested = error as? ExitCode {
            MPIWorld.end()
            return requested.rawValue
        }
        // ArgumentParser also throws to print the help or the version.
        if exitCode(for: error) == .success {
            let text = fullMessage(for: error)
            if !Processes.isFollower { console.show((text.contains("USAGE: ") ? text.withSections : text) + "\n") }
            MPIWorld.end()
            return 0
        }
        let line = line(of: error, in: words)
        if !Processes.isFollower { say("error: \(line)") }
        defer { MPIWorld.end(error: line) }
        // Only process 0 returns the error code. mpirun kills all remaining processes at the first exit code that is
        // not 0.
        return Processes.isFollower ? 0 : code
    }

    static func say(_ error: any Error) { say("error: \(line(of: error))") }

    /// Maps the location in a `Platform` error to the matching option. That module does not know the options.
    private static let optionsByPlace = [
        "the placement": Options.run.placement.facts, "the number of workers": Options.run.workers.facts,
        "the described machine": Options.tools.machineRoot.facts,
    ]

    /// The message of an error, in one line. `words` are the arguments of the command, to suggest a better option for
    /// an unknown one.
    static func line(of error: any Error, in words: [String] = []) -> String {
        var error = error
        if let input = error as? InputError, let option = optionsByPlace[input.place] {
            error = InputError(at: option.description, found: input.found, expected: input.expected)
        }
        let text = message(for: error).split(whereSeparator: \.isNewline).joined(separator: " ")
        return UnknownOption(text, in: words)?.answer ?? text
    }
}

/// An unknown option that ArgumentParser refused.
struct UnknownOption {
    private let typed: String
    private let verb: Verb
    /// The word that follows the option.
    private let value: String?
    /// All names in the command line, such as those of algorithms and codecs.
    private let mentionedNames: Set<Substring>

    /// Parses ArgumentParser's `message`. Returns nil if it is not about an unknown option. `words` is the command
    /// line.
    init?(_ message: String, in words: [String]) {
        guard let found = message.prefixMatch(of: /Unknown option '(-+[^' ]+)'/),
            let verb = Verb.allCases.last(where: {
                words.starts(with: $0.rawValue.split(separator: " ").map(String.init))
            })
        else { return nil }
        let typed = String(found.output.1)
        // Split `--name=value`, so that a value is always the word after its option.
        let texts = words.flatMap { $0.hasPrefix("-") ? $0.split(separator: "=", maxSplits: 1).map(String.init) : [$0] }
        value = texts.drop { $0 != typed }.dropFirst().first.flatMap { $0.hasPrefix("--") ? nil : $0 }
        mentionedNames = Set(texts.flatMap { $0.split { ",;:".contains($0) } })
        self.typed = typed
        self.verb = verb
    }

    /// An error message that helps the user. It suggests the option that was probably meant, or else lists the verbs
    /// that accept the typed option. Nil if there is nothing to suggest.
    var answer: String? {
        let name = String(typed.drop { $0 == "-" })
        // `soughtAs` has other names under which users may look for an option.
        let meant = Options.all.map(\.facts).filter { $0.verbs.contains(verb) && $0.soughtAs.contains(name) }
        if !meant.isEmpty {
            return "Unknown option '\(typed)'. Did you mean \(meant.map(\.description).listed("or"))?"
        }
        guard let option = Options.named(name) else { return asSetting(name) }
        let verbs = Verb.allCases.filter(option.verbs.contains).map(\.rawValue)
        return "Unknown option '\(typed)' for relaxed \(verb.rawValue); it is for \(verbs.listed("and"))"
    }

    /// Shows how to write `name` if it is a setting of an algorithm or a codec; nil otherwise.
    private func asSetting(_ name: String) -> String? {
        let algorithm = Options.run.algorithm.facts
        let codec = Options.exchange.codec.facts
        typealias Owner = (option: OptionFacts, name: String, settings: [SettingFacts])
        let algorithms = Algorithm.builtIn.map { entry -> Owner in (algorithm, entry.facts.name, entry.facts.settings) }
        let codecs = CodecFacts.all.map { entry -> Owner in (codec, entry.name, entry.settings) }
        let owners = (algorithms + codecs).filter { owner in
            owner.option.verbs.contains(verb) && owner.settings.contains { $0.key == name }
        }
        // The algorithm or codec that the user has named is the best example.
        guard let (option, owner, _) = owners.first(where: { mentionedNames.contains($0.name[...]) }) ?? owners.first
        else {
            return nil
        }
        return
            "Unknown option '\(typed)'; it is a setting, written as in \(option) \(owner):\(name)=\(value ?? "VALUE")"
    }
}
