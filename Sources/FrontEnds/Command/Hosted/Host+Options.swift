// Describes the options that a host program can use, and refuses the others.

import ArgumentParser
import CommandOptions
import Compression
import Measurement
import Planning
import Platform
import Reporting
import Training

extension Host {
    private static let verbs: [Verb] = [.train, .staleness, .report]

    /// The options that a host's own problem cannot use. They describe data or a built-in model, or they run several
    /// runs at once.
    private static let builtInModelOptions: Set<String> = Set(
        (Options.data.options + Options.model.options).map(\.facts.name)
            + [Options.files.modelIn.facts, Options.files.modelOut.facts, Options.run.jobs.facts].map(\.name))

    /// The options that no host program can use. Instead of `--resume`, a host uses the call RELAXED_PLAN, because the
    /// host stores the parameters of finished runs itself.
    private static let commandOnlyOptions = [Options.output.resume.facts, Options.clock.ranksPerProcess.facts]

    /// The version and the options as JSON; `relaxed.h` explains the keys.
    package static func description() throws -> String {
        let options = Options.sections.flatMap { section in
            section.options.map(\.facts).compactMap { option -> JSONObject? in
                let help = verbs.filter(option.verbs.contains).map { ($0.rawValue, option.help(for: $0)) }
                if help.isEmpty || commandOnlyOptions.contains(where: { $0.name == option.name }) { return nil }
                return [
                    "name": option.name, "soughtAs": option.soughtAs, "section": section.title,
                    "value": .some(option.valueName), "choices": option.choices, "repeats": option.separator != nil,
                    "forOwnProblem": !builtInModelOptions.contains(option.name),
                    "help": Dictionary(uniqueKeysWithValues: help),
                ]
            }
        }
        let algorithms = Algorithm.builtIn.map { ($0.facts.name, $0.facts.settings.map(\.key)) }
        let described: JSONObject = [
            "version": RunEnvironment.version, "options": options,
            "algorithms": Dictionary(uniqueKeysWithValues: algorithms), "codecs": CodecFacts.all.map(\.name),
            "optimizers": OptimizerKind.builtIn.map(\.facts.name),
        ]
        return try JSONOutput.text(of: described)
    }

    /// Throws unless a host can run this verb. A host with its own problem can run only those that train.
    func checkVerb(_ word: String?) throws(InputError) {
        let names: [String] =
            problem == nil
            ? Self.verbs.map(\.rawValue) + ["predict", "bench"]
            : Self.verbs.filter(OptionGrid.verbs.contains).map(\.rawValue)
        guard names.contains(word ?? "") else { throw InputError(at: "the verb", unknown: word ?? "", expected: names) }
    }

    /// Throws if the command needs the process for itself, or has options that the host's problem cannot use.
    func check(_ command: any ParsableCommand) throws(InputError) {
        switch command {
        case let train as TrainCommand: try check(train.arguments.grid(), data: train.data)
        case let staleness as StalenessCommand: try check(staleness.arguments.grid(), data: staleness.data)
        case let report as ReportCommand:
            try check(report.given)
            if report.records.contains("-") { throw Self.streamRefusal(at: "the record") }
            if report.given.figure != nil && report.given.out == nil {
                throw InputError(at: "\(Options.tools.figure)", "needs \(Options.output.out)")
            }
        case let predict as PredictCommand:
            try check(predict.given)
            if predict.model == "-" { throw Self.streamRefusal(at: "the model") }
            if predict.data == "-" { throw Self.streamRefusal(at: "the data") }
        case let bench as BenchCodecsCommand: try check(bench.given)
        case let bench as BenchCollectivesCommand: try check(bench.given)
        default: break
        }
    }

    private func check(_ grid: OptionGrid, data: String?) throws(InputError) {
        if let data, problem != nil {
            throw InputError(at: "the data", found: "\"\(data)\"", expected: "either a file or your own problem")
        }
        if data == "-" { throw Self.streamRefusal(at: "the data") }
        for variant in grid.variants {
            try check(variant.given)
            if let problem { try Self.check(variant.given, for: problem) }
        }
    }

    private func check(_ given: GivenOptions) throws(InputError) {
        let isForCommand = "is only for the command relaxed"
        if given.clockKind == .mpi && Processes.group == nil {
            throw InputError(at: "\(Options.clock.clock) mpi", "is only for jobs after relaxed_mpi_start")
        }
        if let option = Self.commandOnlyOptions.first(where: given.has) {
            throw InputError(at: "\(option)", isForCommand)
        }
        for (option, text) in given.all where option.valueName == "file" && text.split(separator: "\n").contains("-") {
            throw Self.streamRefusal(at: "\(option)")
        }
    }

    private static func streamRefusal(at place: String) -> InputError {
        InputError(at: place, found: "\"-\"", expected: "a file, because the standard streams belong to your program")
    }

    private static func check(_ given: GivenOptions, for problem: HostedProblem) throws(InputError) {
        let isForBuiltIn = "is for the built-in models, not for your own problem"
        if let option = given.all.first(where: { builtInModelOptions.contains($0.option.name) })?.option {
            throw InputError(at: "\(option)", isForBuiltIn)
        }
        if given.stepSize == "theory" { throw InputError(at: "\(Options.run.stepSize) theory", isForBuiltIn) }
        // Refuse a huge minibatch, because a run cannot be cancelled while it draws the rows.
        let alwaysAllowedRows = 1 << 20
        if let rows = given.batchSize, rows > max(problem.rowCount, alwaysAllowedRows) {
            throw InputError(
                at: "\(Options.run.batchSize)", found: "\(rows)", expected: "at most \(problem.rowCount), all rows")
        }
        if given.earlyStop != nil && problem.facts.testRowCount == nil {
            throw InputError(at: "\(Options.run.earlyStop)", "needs a problem with test rows")
        }
        let layerCount = problem.facts.layers?.count ?? 1
        if let setting = [Setting.overlap, .layerwise].first(where: given.has), layerCount < 2 {
            throw InputError(at: setting, "needs a problem with several layers")
        }
    }
}
