// Collects the notes on the runs of an experiment, so that each is printed once. The main thread uses it.

import Preparation

struct Notes {
    private let output: OutputPlan
    private var known: Set<String> = []
    private var pending: [String] = []
    /// The descriptions of the data that have had their notes.
    private var rows: Set<String> = []

    init(_ output: OutputPlan) { self.output = output }

    mutating func add(_ lines: [String]) {
        for line in lines where known.insert(line).inserted { pending.append(line) }
    }

    /// Whether this is the first call with these data.
    mutating func isNew(_ data: any TrainingRows) -> Bool { rows.insert(data.describe()).inserted }

    /// Prints the notes that were added since the last call.
    mutating func show() {
        output.note(pending)
        pending = []
    }
}
