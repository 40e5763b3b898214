// Holds the losses of a configuration's trials. One thread uses this code.

import Measurement

/// The losses that all configurations with the same trials share.
///
/// Idle cores make **spare trials**, which a search will probably ask for. These enter the table only when it does. So
/// the table, which is saved, does not depend on the number of cores.
final class ConfigLosses {
    /// The length, step size and delay of a trial.
    typealias Place = LossTable.Place
    typealias Trial = StudyTrials.Trial

    var table: LossTable
    /// How long a trial takes; nil until `Ledger` has timed some.
    var pace: Ledger.Pace?
    /// The trials that have been made, but are not yet in the table, by place and seed.
    private var pending: [Place: [Int: StudyTrials.End]] = [:]

    init(_ identity: RunIdentity) { table = LossTable(identity) }

    /// The trials of the first `seeds` seeds that have not been made.
    func missing(at places: some Sequence<Place>, seeds: Int) -> [Trial] {
        places.flatMap { place -> [Trial] in
            let notInTable = (0..<seeds).dropFirst(table[place].losses.count)
            return notInTable.filter { pending[place]?[$0] == nil }.map { (place, $0) }
        }
    }

    func add(_ end: StudyTrials.End, of trial: Trial) { pending[trial.place, default: [:]][trial.seed] = end }

    /// Moves the trials of the first `seeds` seeds into the table, as far as they have been made.
    func enter(at place: Place, seeds: Int) {
        for seed in (0..<seeds).dropFirst(table[place].losses.count) {
            guard let end = pending[place]?.removeValue(forKey: seed) else { return }
            table.append(end.loss, usedRows: end.rows, at: place)
        }
    }
}
