// Summarises the logs and the plain files of delays that other programs write.

package import Platform

/// What another program has logged about one run, in one or more files of the same kind.
package struct StalenessLog {
    package static let expected = "a line \(StampLog.form) or \(VersionLog.form) for each update, or columns of delays"
    /// The largest size of a file.
    package static let mostBytes = 1 << 32

    private var content: DelayText?

    package init() {}

    /// Whether the files have only the share of each delay, so that the number of updates is unknown.
    package var hasShares: Bool { if case .columns(let columns) = content { columns.hasShares } else { false } }

    /// Adds a file, and notes for the user, a sentence each. Errors call it `name`.
    package mutating func add(_ bytes: [UInt8], name: String, notes: inout [String]) throws(InputError) {
        let text = try DelayText.text(
            of: bytes, name: name, expected: "\(Self.expected); \(TextLines.remedyForEncoding)")
        // Taking the content out lets its arrays grow in place.
        content = try DelayText(text, after: content.take(), name: name, keepsOrder: false, notes: &notes)
    }

    /// The staleness in all files, which errors and notes call `name`. It lists workers in ascending order of their
    /// numbers. If the files name no workers, `perWorker` is empty.
    package consuming func summary(name: String, notes: inout [String]) throws(InputError) -> StalenessSummary {
        switch content.take() {
        case .versions(var log):
            try log.sort(name: name, notes: &notes)
            return log.summary
        case .stamps(var log):
            try log.sort(name: name, notes: &notes)
            return log.summary
        case .columns(let columns): return try columns.summary(name: name)
        case nil: throw InputError(at: name, found: "no file", expected: Self.expected)
        }
    }
}

extension StalenessSummary {
    /// Reads a log with a line `worker,readVersion,writeVersion` for each update, in any order. `-` is standard input.
    ///
    /// - `worker` is a whole number, such as a rank or a thread id. The summary lists workers in ascending order.
    /// - `readVersion` is the number of updates that the model had when the worker began to read it.
    /// - `writeVersion` is that number just before the worker's own update. tau is the difference of the two.
    ///
    /// With a header, the columns may be in any order, and other columns are ignored. If the log has every update of
    /// the model, the summary also says which workers delayed which.
    ///
    /// Adds notes for the user, a sentence each. Throws an error with the line, what was found and what was expected.
    package init(readingLog path: String, notes: inout [String]) throws(InputError) {
        let expected = "a line \(VersionLog.form) for each update"
        let (name, bytes) = try TextLines.contents(of: path, expected: expected, atMost: StalenessLog.mostBytes)
        let text = try DelayText.text(of: bytes, name: name, expected: expected)
        try self.init(log: CutLine.removed(from: text, name: name, notes: &notes), name: name, notes: &notes)
    }

    /// Reads a log of versions from text in memory. Errors call it `name`.
    package init(log text: String, name: String = "log") throws(InputError) {
        var notes: [String] = []
        try self.init(log: Array(text.utf8)[...], name: name, notes: &notes)
    }

    /// Reads a single file of any kind, as `StalenessLog` does.
    package init(delays bytes: [UInt8], name: String, notes: inout [String]) throws(InputError) {
        var log = StalenessLog()
        try log.add(bytes, name: name, notes: &notes)
        self = try log.summary(name: name, notes: &notes)
    }

    private init(log bytes: ArraySlice<UInt8>, name: String, notes: inout [String]) throws(InputError) {
        var log = VersionLog()
        try log.read(LogTable(bytes, name: name, notes: &notes), notes: &notes)
        try log.sort(name: name, notes: &notes)
        self = log.summary
    }
}
