// Makes processes that each read their own file agree on features, classes and scales. The main thread of each process
// uses this code.

internal import Datasets
internal import FoundationEssentials
internal import Messaging
internal import Objectives
internal import Platform
internal import Reporting

/// The training files of all processes. A `%d` in the path stands for the number of the process, so that each reads its
/// own file. Without it, all read the same file, and nothing is exchanged.
struct OwnFiles {
    private let reader: DataReader
    /// Nil if all read the same file. `group.share` is an all-gather: it returns the message of every process.
    private let group: ProcessGroup?

    init(_ reader: DataReader) {
        self.reader = reader
        group = reader.plan.hasOwnFile ? reader.plan.processes : nil
    }

    /// Calls `fit` on process 0, and returns its result on all processes.
    func agreed<Part: Codable>(_ fit: () throws -> Part) throws -> Part {
        guard let group else { return try fit() }
        var message = ControlMessage()
        if group.isLeader { message.add(all: Array(try JSONEncoder().encode(fit()))) }
        message = try group.broadcast(message)
        return try JSONDecoder().decode(Part.self, from: Data(message.takeAll(UInt8.self)))
    }

    /// Reads this process's file, so that all processes get the same features. Process 0 determines the columns of
    /// tables and arrays.
    func read(_ input: DataInput, continuing start: StartingModel?) throws -> DataReader.File {
        let known = start?.preparation?.columns
        guard let group else { return try reader.read(input, like: known, for: .training, continuing: start) }
        guard input.format.isDense else { return try readSparse(input, like: known, group) }
        // Only process 0 runs the closure. The others read their files afterwards, with its columns.
        var leadersFile: DataReader.File?
        let columns = try agreed {
            let file = try reader.read(input, like: known, for: .training, continuing: start)
            if known == nil, file.columns.encoding != nil, reader.plan.hashedFeatures == nil {
                throw InputError(
                    at: input.path,
                    "becomes sparse rows; add \(Setting.hash), so that the codes of all processes get the same features"
                )
            }
            leadersFile = file
            return file.columns
        }
        return try leadersFile ?? reader.read(input, like: columns, for: .training)
    }

    /// Reads numbered features. The processes agree on the number of libffm fields, on whether features count from 0,
    /// and on the number of features. A process that has guessed one of the first two differently reads its file again.
    private func readSparse(_ input: DataInput, like known: ColumnMap?, _ group: ProcessGroup) throws -> DataReader.File
    {
        var file = try reader.read(input, like: known, for: .training)
        let fieldCount = try group.share(ControlMessage(reader.fieldCount ?? 1)).map { $0.first(Int.self) }.max()
        if fieldCount != reader.fieldCount {
            reader.fieldCount = fieldCount
            file = try reader.read(reader.plan.open(after: reader.earlier), like: known, for: .training)
        }
        let fromZero = file.columns.countsFromZero == true
        let anyCountsFromZero = try group.share(ControlMessage(fromZero)).contains { $0.first(Bool.self) }
        if anyCountsFromZero, !fromZero, file.rows.sparse != nil {
            file = try reader.read(
                reader.plan.open(after: reader.earlier), like: .features(fromZero: true), for: .training)
        }
        guard let rows = file.rows.sparse else {
            throw InputError(at: .modelIn, "has a network for dense rows, so the name of sparse data cannot have %d")
        }
        let counts = try group.share(ControlMessage(rows.featureCount)).map { $0.first(Int.self) }
        file.rows = .sparse(rows.widened(to: counts.max() ?? 0))
        return file
    }

    /// Collects the labels of all processes, so that they agree on the classes. Returns a stand-in file with two empty
    /// rows for each label that occurs in any process's sparse file. Returns nil if `file` alone determines the
    /// classes.
    func allLabels(of file: DataReader.File) throws -> DataReader.File? {
        guard let group, let own = file.rows.sparse else { return nil }
        var message = ControlMessage()
        if case .distinct(let counts) = own.labelSummary() {
            message.add(all: counts.map(\.label.value))
        } else {
            // An empty list means that there are too many distinct labels for classes.
            message.add(all: [Double]())
        }
        let all = try group.share(message).map { message in
            var message = message
            return message.takeAll(Double.self)
        }
        if all.contains(where: \.isEmpty) { return nil }
        let rows = Set(all.joined()).map { (label: Float($0), features: [(UInt32, Float)]()) }
        // Each label occurs twice, because labels count as classes only with at least two rows per class on average.
        let union = try SparseDataset(name: reader.plan.path ?? "", rows: rows + rows)
        return DataReader.File(rows: .sparse(union), columns: file.columns, hasLabels: true, classes: file.classes)
    }

    /// The history of a new model that is trained on the `rows` of all processes.
    func history(of rows: StoredRows) throws -> TrainingHistory {
        let (rowCount, fingerprint) =
            switch rows {
            case .dense(let rows): (rows.rowCount, try rows.fingerprint(\.checksum))
            case .sparse(let rows): (rows.rowCount, try rows.fingerprint(\.checksum))
            }
        guard let group else { return TrainingHistory(rows: rowCount, fingerprint: fingerprint) }
        return TrainingHistory(
            rows: try group.share(ControlMessage(rowCount)).reduce(0) { $0 + $1.first(Int.self) },
            fingerprint: try group.share(ControlMessage(fingerprint)).reduce(0) { $0 &+ $1.first(UInt64.self) })
    }

    /// The features that the `rows` of any process have.
    func seenFeatures(in rows: SparseDataset) throws -> SeenFeatures {
        var seen = try SeenFeatures(in: rows)
        guard let group else { return seen }
        var own = ControlMessage()
        own.add(all: seen.words)
        for var message in try group.share(own) { seen.add(message.takeAll(UInt64.self)) }
        return seen
    }

    /// The notes of all processes, without duplicates.
    func notes() throws -> [String] {
        try (group?.share(texts: reader.notes).flatMap(\.self) ?? reader.notes).distinct
    }
}

extension ProcessGroup {
    /// Gathers the strings of every process, and returns them on all processes.
    func share(texts: [String]) throws(InputError) -> [[String]] {
        var message = ControlMessage(texts.count)
        for text in texts { message.add(text: text) }
        return try share(message).map { message in
            var message = message
            return (0..<message.take(Int.self)).map { _ in message.takeText() }
        }
    }
}
