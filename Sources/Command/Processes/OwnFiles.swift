// Makes the files of all processes fit one model, if `%d` gives each process its own. The main thread uses it.

import CommandOptions
import Datasets
import Messaging
import Objectives
import Planning
import Platform

extension DataPlan {
    /// Whether each process reads a file of its own.
    var hasOwnFile: Bool { given.clockKind == .mpi && path?.contains("%d") == true }

    /// Throws for files that not every process can read, and for options that need all rows in one process.
    func checkForProcesses() throws(InputError) {
        if given.clockKind == .mpi, given.test?.contains("%d") == true {
            throw InputError(at: "\(Options.data.test)", "cannot have %d: process 0 evaluates on one test file")
        }
        if given.clockKind == .mpi, [path, given.test, given.modelIn].contains("-") {
            throw InputError(at: "\(Options.clock.clock) mpi", "needs files, because only process 0 has standard input")
        }
        guard hasOwnFile else { return }
        let (run, data, files) = (Options.run, Options.data, Options.files)
        let others = [
            data.holdOut.facts, data.cacheFile.facts, run.partition.facts, Options.model.factors.facts,
            files.gradientOut.facts, files.recordOrder.facts,
        ]
        let other =
            others.first(where: given.has)?.description
            ?? (given.stepSize == "theory" ? "\(run.stepSize) theory" : nil)
            ?? (given.order == "importance" ? "\(run.order) importance" : nil)
        if let other { throw InputError(at: other, "cannot be combined with %d in the name of the data") }
    }

    /// The name of this process's file.
    func ofThisProcess(_ path: String) -> String {
        hasOwnFile ? path.replacing("%d", with: "\(Processes.group?.process ?? 0)") : path
    }

    /// Reads dense rows. The file of process 0 determines the columns, the classes and the standardisation.
    func readOwnDenseFile(
        _ input: DataInput, like start: DenseModel?, team: WorkerTeam, _ group: ProcessGroup
    ) throws -> DenseTrainingData {
        try refuseSparseOptions(for: input)
        func read(like model: DenseModel?) throws -> DenseTrainingData {
            let reader = TableReader(team: team, options: trainingOptions(like: model))
            guard case .dense(let rows) = try reader.read(input, as: .automatic) else { throw needsHash(input) }
            return try DenseTrainingData.make(rows, input.format, self, like: model, team: team)
        }
        var message = ControlMessage()
        if group.isLeader {
            let rows = try read(like: start)
            let model = rows.model(parameters: Array(repeating: 0, count: rows.network.parameterCount))
            message.add(all: try model.safeTensors().bytes())
            try group.broadcast(message)
            return rows
        }
        message = try group.receive(from: 0)
        let name = "the model of process 0"
        let model = try DenseModel(SafeTensors(parsing: message.takeAll(UInt8.self)[...], name: name), name: name)
        return try read(like: model)
    }

    private func needsHash(_ input: DataInput) -> InputError {
        InputError(
            at: input.path,
            "becomes sparse rows; add \(Options.data.hash), so that the codes of all processes get the same features")
    }

    /// Reads a table as sparse rows. The file of process 0 determines the columns and their scales.
    func readOwnSparseTable(
        _ input: DataInput, like start: TableEncoding?, team: WorkerTeam, _ group: ProcessGroup
    ) throws -> SparseTable {
        guard hashedFeatures != nil || start != nil else { throw needsHash(input) }
        var message = ControlMessage()
        if group.isLeader {
            let table = try readSparseTable(input, denseOptions, like: start, team: team)
            message.add(all: try table.encoding.json())
            try group.broadcast(message)
            return table
        }
        message = try group.receive(from: 0)
        let encoding = try TableEncoding(json: message.takeAll(UInt8.self)[...], at: "the columns of process 0")
        return try readSparseTable(input, denseOptions, like: encoding, team: team)
    }
}

/// What the sparse files of all processes have together.
struct SparseUnion {
    let featureCount: Int
    /// Two empty rows for each distinct label; nil if the labels of a file are real numbers.
    let labelled: SparseDataset?

    /// Returns whether any process's file counts its features from 0.
    static func countsFromZero(_ own: SparseDataset, in group: ProcessGroup) throws(InputError) -> Bool {
        try group.share(ControlMessage(own.countsFromZero)).contains { $0.first(Bool.self) }
    }

    init(_ own: SparseDataset, name: String, in group: ProcessGroup) throws(InputError) {
        var labels: [Double] = []
        if case .distinct(let counts) = own.labelSummary() { labels = counts.map(\.label.value) }
        var message = ControlMessage(own.featureCount)
        message.add(all: labels)
        let all = try group.share(message).map { message in
            var message = message
            return (features: message.take(Int.self), labels: message.takeAll(Double.self))
        }
        featureCount = all.map(\.features).max() ?? 0
        let rows = Set(all.flatMap(\.labels)).map { (label: Float($0), features: [(UInt32, Float)]()) }
        labelled = all.contains(where: \.labels.isEmpty) ? nil : try SparseDataset(name: name, rows: rows + rows)
    }
}
