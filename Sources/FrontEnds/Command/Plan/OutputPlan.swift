// Writes the results and notes of a verb. Runs on the main thread.

import CommandOptions
import Datasets
import Glibc
import Measurement
import Planning
import Platform
import Reporting
import SwitchModel

/// The files that a verb writes, and what it prints.
///
/// All files are writable, and no file is also an input or another output.
struct OutputPlan {
    let given: GivenOptions

    /// Options that name an output file.
    fileprivate static let outputs: [DeclaredOption<String>] = {
        let files = Options.files
        let output = Options.output
        return [
            output.json, output.csv, output.out, files.svg, files.trace, files.modelOut, files.gradientOut,
            files.updateLog, files.stalenessOut, files.recordOrder, files.computeTrace,
        ]
    }()

    /// Throws if a file cannot be written, if two options write it, or if it is one of `inputs`.
    ///
    /// Only --model-out may write the file of --model-in: the trained model then replaces the initial one.
    /// `skipsWriteCheck` says that another plan has found the same files writable.
    init(_ given: GivenOptions, inputs: [String?] = [], skipsWriteCheck: Bool = false) throws(InputError) {
        self.given = given
        // Only process 0 writes. The folders need not exist on other machines.
        if Processes.isFollower { return }
        // Show on the terminal which stage the command is in, such as reading.
        if given.quiet == nil, console.host == nil, let clock = StageClock.current { StageLine.follow(clock) }
        var named = Self.outputs.map { (option: $0.description, path: given.text(of: $0.facts)) }
        if given.out == nil { named.append((Options.tools.figure.description, given.figure.map { $0 + ".svg" })) }
        for (option, path) in named where !skipsWriteCheck {
            guard let path else { continue }
            if option == Options.files.stalenessOut.description { try StalenessFile.check(path) }
            try AtomicFile.check(path, option: option)
        }
        if let format = given.svg.flatMap(FigureFile.init(converting:))?.format { try SVGConverter.check(format) }
        let labels = DenseReader.labelFiles(named: [given.label, given.testLabel], images: inputs)
        // The record of --defaults-of is read before anything is written, so the new record may replace it.
        let files = given.inputFiles.filter { $0 != given.defaultsOf }
        try OutputTargets.requireDistinct(named, from: inputs + labels + files)
        // Without --out, a figure goes to its default path. It may replace only an earlier figure there.
        if given.out == nil, let figure = given.figure {
            try OutputTargets.requireWrittenByVerb(
                figure + ".svg", mark: "Produced by GNUPLOT", option: "\(Options.output.out)")
        }
        let outputsExceptModel = named.filter { $0.option != Options.files.modelOut.description }
        if given.modelIn != "-" {
            try OutputTargets.requireDistinct([(Options.files.modelIn.description, given.modelIn)] + outputsExceptModel)
        }
        if !skipsWriteCheck { named.compactMap(\.path).forEach(given.noteIfNamedAsCompressed) }
    }

    /// The file of --json, if it can be rewritten repeatedly; nil for standard output, a pipe or a device.
    var recordFile: String? { given.json.flatMap { Self.isReplaceable($0) ? $0 : nil } }

    /// Whether `path` is a regular file or does not exist yet, and is not standard output.
    static func isReplaceable(_ path: String) -> Bool {
        var file = stat()
        return unsafe !OutputTargets.isStandardOutput(path)
            && (stat(path, &file) != 0 || file.st_mode & S_IFMT == S_IFREG)
    }

    var isQuiet: Bool { given.quiet != nil || Processes.isFollower }
    /// Whether to print all results, not only as much as fits on a screen.
    var isDetailed: Bool { given.details != nil }

    /// Whether to print tables: unless quiet, and unless standard output receives one of the files.
    var showsTables: Bool {
        !isQuiet && !Self.outputs.contains { OutputTargets.isStandardOutput(given.text(of: $0.facts)) }
    }

    /// Prints `text`, which ends with a newline, if tables are shown.
    func show(_ text: @autoclosure () -> String) { if showsTables { console.show(text()) } }

    /// With --details, prints where the command has spent its time.
    func showStages() { if isDetailed { show(StagesTable.text()) } }

    /// Standard output for a table that grows during the runs; nil if tables are not shown.
    func makeTableOutput() -> RunningOutput? { showsTables ? RunningOutput() : nil }

    /// Writes the record to --json, with the header that all records have.
    func writeJSON(_ body: some Encodable, _ environment: RunEnvironment = console.environment(seed: nil)) throws {
        if let json = given.json {
            try JSONOutput.write(HeadedRecord(environment: environment, body: body), to: console.file(json))
        }
    }

    func writeCSV(_ rows: [some Encodable]) throws {
        if let csv = given.csv {
            try AtomicFile.write(CSVText.text(of: rows), to: console.file(csv), option: "\(Options.output.csv)")
        }
    }

    /// The number of a run's events to keep for a timeline; 0 if none is written. It is the same for --svg and --trace,
    /// so that asking for one file does not change the other.
    var keptEvents: Int { given.svg != nil || given.trace != nil ? 100_000 : 0 }
    /// The maximum number of events in a drawing. More would be unreadable.
    private static let drawnEvents = 300

    /// Writes the timeline to --svg and --trace. `title` names the run. Ranks from `workers` on are servers.
    func write(_ timeline: Timeline, title: String, workers: Int) throws {
        func name(_ rank: Int) -> String { rank < workers ? "worker \(rank)" : "server \(rank - workers)" }
        if let svg = given.svg {
            let drawn = timeline.first(events: Self.drawnEvents).first(iterations: 3)
            let head = "\(title), \(Quantity.plural(workers, "worker")): \(drawn.coverage)"
            try draw(drawn, title: head, to: svg, rank: name)
        }
        let aligned = given.clockKind == .mpi ? " (clock aligned at a barrier)" : ""
        if let trace = given.trace { try timeline.writeChromeTrace(to: console.file(trace)) { name($0) + aligned } }
        if given.clockKind == .mpi {
            note("the timeline ends at the first evaluation; the clocks of the processes are aligned at a barrier")
        }
        if let trace = given.trace, timeline.activities != nil { note("\(trace) covers \(timeline.coverage)") }
    }

    /// Writes the timeline to --svg and --trace. `name` returns the label of a rank.
    func write(_ timeline: Timeline, title: String, rank name: (Int) -> String) throws {
        if let svg = given.svg {
            try draw(
                timeline, title: title, to: svg,
                isRing: given.pattern == Pattern.ringAllReduce.rawValue && given.layers == nil, rank: name)
        }
        if let trace = given.trace { try timeline.writeChromeTrace(to: console.file(trace), rank: name) }
    }

    private func draw(
        _ timeline: Timeline, title: String, to path: String, isRing: Bool = false, rank name: (Int) -> String
    ) throws {
        let end = timeline.end
        // Allow a small tolerance, because sums of times have rounding errors.
        if let axisEnd = given.axisEnd, end > axisEnd * (1 + 1e-9) {
            note("the timeline ends after \(Options.files.axisEnd), so its axis ends at \(Quantity.seconds(end))")
        }
        if let file = FigureFile(converting: path) {
            return try file.write(timeline, title: title, axisEnd: given.axisEnd ?? end, isRing: isRing, rank: name)
        }
        try timeline.writeSVG(
            title: title, to: console.file(path), axisEnd: given.axisEnd ?? end, isRing: isRing, rank: name)
    }

    // MARK: Notes

    func note(_ line: String) { given.note(line) }
    func note(_ notes: [Note]) { if !isQuiet { notes.forEach(console.note) } }
    func note(_ lines: [String]) { for line in lines { note(line) } }

    /// Places the workers on this machine and prints any notes on the placement. Default: one worker per usable core.
    func placement(workers: Int?) throws(InputError) -> Placement {
        let (placement, notices) = try given.place(workers: workers)
        note(notices)
        return placement
    }
}

extension GivenOptions {
    /// Prints a note on standard error, unless quiet. Of several processes, only process 0 does so.
    func note(_ line: String) {
        if self.quiet == nil && !Processes.isFollower { console.note(Note(line)) }
    }

    /// Prints a note if `path` has the extension of a compressed file. Output is never compressed, and readers would
    /// refuse a plain file with such a name.
    func noteIfNamedAsCompressed(_ path: String) {
        guard let named = FileCompression(name: path) else { return }
        note("\(path) will not be compressed; remove \(named.rawValue) from its name, and then run \(named) on it")
    }
}

extension GivenOptions {
    /// All files that the options read, including argument files. --model-in is left out, because --model-out may
    /// replace it.
    var inputFiles: [String?] {
        let excluded = (OutputPlan.outputs + [Options.files.modelIn]).map(\.facts.name)
        // The value of an option is a path itself, or may have paths among its settings.
        let named: [String] = all.filter { !excluded.contains($0.option.name) }.flatMap { option, text in
            option.valueName == "file" ? [text] : SettingValue(parsing: text).paths + SettingTree(parsing: text).paths
        }
        let arguments = console.commandLine.filter { $0.hasPrefix("@") }.map { String($0.dropFirst()) }
        return [self.network] + named + tracePaths + arguments
    }
}
