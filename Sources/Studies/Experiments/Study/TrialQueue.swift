// Makes the trials that several searches ask for, side by side. One thread uses this code.

import Measurement

/// Lets searches take turns on one thread, and makes their trials on all cores.
///
/// A search that lacks trials asks for them, which ends it with `Waiting`. When they are made, it begins again, finds
/// them in its table, and gets further. So a search must do no harm if it is repeated. Its result depends only on the
/// losses, and not on the cores or on the other searches.
final class TrialQueue {
    struct Waiting: Error {}
    typealias Search = (line: Line, make: () throws -> Void)

    /// With two passes over the rows for each core, few cores are idle at the end of a batch.
    private static let passesPerCore = 2
    /// A batch may take four times as long as its first order alone, or else 0.5 percent of the budget.
    private static let mostDelay = (factor: 4.0, shareOfBudget: 0.005)

    private let ledger: Ledger
    /// The orders that will be made next, at the same time.
    private var batch: [TrialOrder] = []
    /// Called after each batch.
    var madeTrials: () -> Void = {}

    init(_ ledger: Ledger) { self.ledger = ledger }

    /// Makes the searches; the first is the most urgent. Those of one line follow each other. If the budget refuses a
    /// search, it is skipped with the later ones of its line.
    func complete(_ searches: [Search]) throws {
        var open = searches
        while !open.isEmpty {
            var waiting: [Search] = []
            var refused: Set<Line> = []
            for search in open where !refused.contains(search.line) {
                do {
                    if isFull || waiting.contains(where: { $0.line == search.line }) { throw Waiting() }
                    try search.make()
                } catch is Waiting {
                    waiting.append(search)
                } catch  where error is Ledger.OutOfTime || ledger.trials.isStopped {
                    refused.insert(search.line)
                }
            }
            makeBatch()
            open = waiting
        }
    }

    // MARK: What a search calls

    /// Adds `order` to the batch if it fits in. Otherwise the search will ask again after that batch.
    func wait(for order: TrialOrder) throws -> Never {
        if let failure = order.line.failure { throw failure }
        if batch.isEmpty {
            try ledger.allow(seconds(of: [order]))
            batch = [order]
        } else if order.line.plan.width > 1, !batch.contains(where: order.sharesCells),
            case let seconds = seconds(of: batch + [order]), mayDelay(by: seconds), ledger.hasTime(for: seconds)
        {
            batch.append(order)
        }
        throw Waiting()
    }

    /// Throws unless a search may now have the machine to itself. No trials run while searches take their turns.
    func allowAlone(seconds: Double) throws {
        guard batch.isEmpty || mayDelay(by: seconds) && ledger.hasTime(for: seconds) else { throw Waiting() }
        try ledger.allow(seconds)
    }

    /// Throws unless no more urgent search is waiting.
    func requireFirstTurn() throws {
        if !batch.isEmpty { throw Waiting() }
    }

    // MARK: The batch

    /// How many trials of `orders` can run at the same time.
    private func width(of orders: [TrialOrder]) -> Int { orders.map(\.line.plan.width).min() ?? 1 }

    /// The trials of one seed may share a pass over the rows.
    private var isFull: Bool {
        let passes = batch.reduce(0) { $0 + Set($1.trials.map(\.seed)).count }
        return !batch.isEmpty && (width(of: batch) == 1 || passes >= Self.passesPerCore * width(of: batch))
    }

    private func mayDelay(by seconds: Double) -> Bool {
        let ofFirst = self.seconds(of: [batch[0]])
        return seconds <= max(Self.mostDelay.factor * ofFirst, Self.mostDelay.shareOfBudget * ledger.budget)
    }

    private func seconds(of orders: [TrialOrder]) -> Double {
        let alone = orders.map { ledger.seconds(ofTrials: $0.trials.count, of: $0.line, rows: $0.rows) }
        let work = orders.map { Double($0.trials.count) * ledger.seconds(ofTrials: 1, of: $0.line, rows: $0.rows) }
        return max(alone.max() ?? 0, work.reduce(0, +) / Double(width(of: orders)))
    }

    private func makeBatch() {
        // A stop request loses the trials of one call, so trials that cannot run side by side get a call each.
        let calls = width(of: batch) > 1 ? [batch] : batch.flatMap(\.singly).map { [$0] }
        batch = []
        for orders in calls where !ledger.trials.isStopped && orders[0].line.failure == nil {
            for (order, outcome) in zip(orders, ledger.trials.make(orders)) {
                switch outcome {
                case .success(let ends):
                    for (trial, end) in zip(order.trials, ends) {
                        order.line.losses.table.append(end.loss, usedRows: end.rows, at: trial.place)
                    }
                case .failure(let error): order.line.failure = error
                }
            }
        }
        madeTrials()
    }
}

extension TrialOrder {
    fileprivate var rows: Double { trials[0].place.rows }

    /// An order for each trial.
    fileprivate var singly: [TrialOrder] { trials.map { TrialOrder(line: line, trials: [$0], delays: delays) } }

    fileprivate func sharesCells(with other: TrialOrder) -> Bool {
        line.losses === other.line.losses && !Set(trials.map(\.place)).isDisjoint(with: other.trials.map(\.place))
    }
}
