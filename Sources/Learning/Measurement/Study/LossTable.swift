// Defines the final losses of a study's trials, as its record holds them.

/// The trials of one configuration of a study, which is an algorithm with N workers. A trial is a complete run: it
/// takes shuffled rows, and its step size falls to 0 at its end.
package struct LossTable: Codable, Sendable, Equatable {
    /// The key of a cell: the length of its trials in rows, their step size and their delay.
    package struct Place: Codable, Sendable, Hashable {
        package var rows: Double
        package var stepSize: Double
        /// A constant delay that replaces the configuration's own delays, in the search for the tolerated tau.
        package var tau: UInt64?

        package init(rows: Double, stepSize: Double, tau: UInt64? = nil) {
            self.rows = rows
            self.stepSize = stepSize
            self.tau = tau
        }

        fileprivate var sortKey: (UInt64, Double, Double) { (tau ?? 0, rows, stepSize) }
    }

    /// The trials with the same length, step size and delay, one for each seed.
    package struct Cell: Codable, Sendable, Equatable {
        package let place: Place
        /// The rows that the trials really used, which are a whole number of minibatches.
        package fileprivate(set) var usedRows = 0.0
        /// One for each seed; nil if the trial has diverged. All cells of a study have the same seeds.
        package fileprivate(set) var losses: [Double?] = []
    }

    /// All settings that determine the losses, apart from those in `Place`.
    package let identity: RunIdentity
    /// If one thread replays the configuration's delays: pairs of a tau and its count.
    package var delays: [[UInt64]]?
    package private(set) var cells: [Cell] = []

    package init(_ identity: RunIdentity) { self.identity = identity }

    package var trialCount: Int { cells.reduce(0) { $0 + $1.losses.count } }

    package subscript(place: Place) -> Cell { cells.first { $0.place == place } ?? Cell(place: place) }

    /// Adds the trial of a cell's next seed.
    package mutating func append(_ loss: Double, usedRows: Double, at place: Place) {
        let known = cells.firstIndex { $0.place == place }
        // The cells stay sorted, so that the table does not depend on the order in which the trials finish.
        let index = known ?? cells.firstIndex { place.sortKey < $0.place.sortKey } ?? cells.count
        if known == nil { cells.insert(Cell(place: place), at: index) }
        cells[index].losses.append(loss.isFinite ? loss : nil)
        if loss.isFinite && cells[index].usedRows == 0 { cells[index].usedRows = usedRows }
    }
}
