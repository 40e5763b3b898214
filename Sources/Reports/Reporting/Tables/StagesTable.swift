// Formats where a command has spent its time. The thread that runs the command uses this code.

package import Platform

/// The seconds of each stage of a command, and their sum.
package enum StagesTable {
    /// The table, preceded by an empty line; empty if `clock` is nil.
    package static func text(of clock: StageClock? = .current) -> String {
        guard let stages = clock?.seconds else { return "" }
        let whole = stages.reduce(0) { $0 + $1.seconds }
        var table = TextTable([.text("stage"), .number("real time"), .number("share")])
        for (name, seconds) in stages.map({ ($0.stage.words, $0.seconds) }) + [("sum of the stages", whole)] {
            table.append([name, Quantity.seconds(seconds), TrainingTables.percent(seconds / whole)])
        }
        return "\n" + table.rendered()
    }
}

extension Stage {
    /// The stage's name in the table.
    var words: String { self == .choosingWorkers ? "choosing workers" : rawValue }
}
