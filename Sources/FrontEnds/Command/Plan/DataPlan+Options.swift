// Translates the options about data and model into a plan. Runs on the main thread.

import CommandOptions
import Datasets
import Experiments
import Messaging
import Objectives
import Planning
import Platform
import Preparation

extension DataPlan {
    /// Makes the plan from the options. Throws if an option is invalid, as far as this can be checked without data.
    init(_ given: GivenOptions, path: String?) throws(InputError) {
        self.init(path: path)
        func list(_ text: String?) -> [String]? { text?.split(separator: ",").map(String.init) }
        test = given.test
        seed = given.seed ?? 1
        l2 = given.l2
        factors = given.factors
        encoding = given.encoding
        label = given.label
        testLabel = given.testLabel
        array = given.array
        testArray = given.testArray
        ignored = list(given.ignore)
        categories = list(given.category)
        missing = list(given.missing)
        ratingColumns = list(given.columns)
        countsFromZero = given.zeroBased != nil
        isSparse = given.sparse != nil
        cache = given.cacheFile.map { .at($0) } ?? (given.cache == nil ? .none : .besideSource)
        intercept = if given.noIntercept != nil { false } else if given.intercept != nil { true } else { nil }
        format = try Self.choice(given.format, .format)
        header = try Self.choice(given.header, .header)
        decimal = try Self.choice(given.decimal, .decimal)
        scaling = try Self.choice(given.standardise, .standardise)
        loss = try Self.choice(given.objective, .objective)
        activation = try Self.choice(given.activation, .activation)
        positive = given.positive?.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
        partition = try given.partition.map { text throws(InputError) in try PartitionRule(parsing: text) }
        isLinear = given.hidden == "none"
        hidden = isLinear ? nil : try given.hidden.map { text throws(InputError) in try Self.widths(text) }
        holdOut = try given.holdOut.map { text throws(InputError) in
            if text.last == "%" {
                if let percent = Double(text.dropLast()), percent > 0, percent < 100 { return .share(percent / 100) }
                throw InputError(
                    at: "\(Options.data.holdOut)", found: "\"\(text)\"", expected: "more than 0% and less than 100%")
            }
            return .every(try CountText.count(parsing: text, in: 2...1_000_000_000, at: "\(Options.data.holdOut)"))
        }
        hashedFeatures = try given.hash.map { text throws(InputError) in
            try CountText.count(parsing: text, in: TableEncoding.hashableFeatures, at: "\(Options.data.hash)")
        }
        separator = try given.separator.map { text throws(InputError) in
            let named = ["tab": "\t", "space": " "][text] ?? text
            if named.utf8.count == 1, let byte = named.utf8.first { return byte }
            throw InputError(
                at: "\(Options.data.separator)", found: "\"\(text)\"", expected: "one character, tab or space")
        }
        processes = given.processes?.group
        // Under MPI, %d in the path gives each process a data file of its own.
        hasOwnFile = given.clockKind == .mpi && path?.contains("%d") == true
        try check()
        if let partition, partition.hasUnequalSizes, given.stepSize == "theory" {
            throw Self.lacksTheorem(for: partition)
        }
        try checkForProcesses(given)
    }

    private static func choice<Value: RawRepresentable<String> & CaseIterable>(_ text: String?, _ setting: Setting)
        throws(InputError) -> Value?
    {
        guard let text else { return nil }
        if let value = Value(rawValue: text) { return value }
        throw InputError(at: "\(setting)", unknown: text, expected: Value.allCases.map(\.rawValue))
    }

    private static func widths(_ text: String) throws(InputError) -> [Int] {
        try text.split(separator: ",", omittingEmptySubsequences: false).map { part throws(InputError) in
            if let width = Int(part), width >= 1 { return width }
            throw InputError(
                at: "\(Options.model.hidden)", found: "\"\(text)\"",
                expected: "widths separated by commas, such as 256,128, or none")
        }
    }

    /// Throws for files that not every process can read, and for options that need all rows in one process.
    private func checkForProcesses(_ given: GivenOptions) throws(InputError) {
        if given.clockKind == .mpi, given.test?.contains("%d") == true {
            throw InputError(at: "\(Options.data.test)", "cannot have %d: process 0 evaluates on one test file")
        }
        if given.clockKind == .mpi, [path, given.test, given.modelIn].contains("-") {
            throw InputError(at: "\(Options.clock.clock) mpi", "needs files, because only process 0 has standard input")
        }
        guard hasOwnFile else { return }
        let run = Options.run
        let data = Options.data
        let files = Options.files
        let needingAllRows = [
            data.holdOut.facts, data.cacheFile.facts, run.partition.facts, Options.model.factors.facts,
            files.gradientOut.facts, files.recordOrder.facts,
        ]
        let other =
            needingAllRows.first(where: given.has)?.description
            ?? (given.stepSize == "theory" ? "\(run.stepSize) theory" : nil)
            ?? (given.order == "importance" ? "\(run.order) importance" : nil)
        if let other { throw InputError(at: other, "cannot be combined with %d in the name of the data") }
    }

    /// Reads the training rows for verbs that analyse a problem, and prints the notes about the data. Also returns a
    /// team of threads for evaluating the problem.
    func readProblem(_ output: OutputPlan) throws -> (rows: any TrainingRows, team: WorkerTeam) {
        let machine = try Topology.ofThisMachine()
        func team(_ threads: Int) throws -> WorkerTeam {
            try WorkerTeam(placement: Placement(.physicalFirst, workers: threads, on: machine))
        }
        let rows = try PreparedData(self, team: team(readers(on: machine)))
        output.note(rows.notes)
        return (rows, try team(machine.threads(evaluating: rows.problem)))
    }
}
