// Makes the trials that several searches ask for, side by side. One thread uses this code.

import Measurement
import Platform

/// Lets searches take turns on one thread, and makes their trials on all cores.
///
/// A search that lacks trials asks for them, which ends it with `Waiting`. When they are made, it begins again, finds
/// them in its table, and gets further. So a search must do no harm if it is repeated. Its result depends only on the
/// losses, and not on the cores or on the other searches.
final class TrialQueue {
    struct Waiting: Error {}
    typealias Search = (config: Config, make: () throws -> Void)

    /// A pass is the trials that one core makes together. With two for each core, few cores idle at the end of a batch.
    private static let passesPerCore = 2
    /// A batch may take four times as long as its first order alone, or else 0.5 percent of the budget.
    private static let mostDelay = (factor: 4.0, shareOfBudget: 0.005)

    private let ledger: Ledger
    /// The orders that will be made next, at the same time. An order is the trials that one search has asked for.
    private var batch: [TrialOrder] = []
    /// For each order in the batch, the orders that its search may need next, the likeliest first.
    private var likelyOrders: [[TrialOrder]] = []
    /// Called after each batch.
    var madeTrials: () -> Void = {}

    init(_ ledger: Ledger) { self.ledger = ledger }

    /// Makes the searches; the first is the most urgent. Those of one configuration follow each other. If the budget
    /// refuses a search, it is skipped with the later ones of its configuration.
    func complete(_ searches: [Search]) throws {
        var pending = searches
        while !pending.isEmpty {
            var waiting: [Search] = []
            var refused: Set<Config> = []
            for search in pending where !refused.contains(search.config) {
                do {
                    if isFull || waiting.contains(where: { $0.config == search.config }) { throw Waiting() }
                    try search.make()
                } catch is Waiting {
                    waiting.append(search)
                } catch  where error is Ledger.OutOfTime || ledger.trials.isStopped {
                    refused.insert(search.config)
                }
            }
            makeBatch()
            pending = waiting
        }
    }

    // MARK: What a search calls

    /// Adds `order` to the batch if it fits in. Otherwise the search will ask again after that batch.
    /// Cores that the batch leaves idle make some of `likelyNext`, as spare trials.
    func wait(for order: TrialOrder, likelyNext: [StudyTrials.Trial]) throws -> Never {
        if let failure = order.config.failure { throw failure }
        if batch.isEmpty { try ledger.allow(seconds(of: [order])) }
        if batch.isEmpty || hasRoom(for: order) {
            batch.append(order)
            likelyOrders.append(order.inPasses(likelyNext))
        }
        throw Waiting()
    }

    /// Throws unless a search may now have the machine to itself. No trials run while searches take their turns.
    func allowAlone(seconds: Double) throws {
        guard batch.isEmpty || (mayDelay(by: seconds) && ledger.hasTime(for: seconds)) else { throw Waiting() }
        try ledger.allow(seconds)
    }

    /// Throws unless no more urgent search is waiting.
    func requireFirstTurn() throws {
        if !batch.isEmpty { throw Waiting() }
    }

    // MARK: The batch

    /// How many trials of `orders` can run at the same time.
    private func width(of orders: [TrialOrder]) -> Int { orders.map(\.config.plan.width).min() ?? 1 }

    private var passesOfBatch: Int { batch.reduce(0) { $0 + $1.passes } }

    private var isFull: Bool {
        !batch.isEmpty && (width(of: batch) == 1 || passesOfBatch >= Self.passesPerCore * width(of: batch))
    }

    private func hasRoom(for order: TrialOrder) -> Bool {
        guard order.config.plan.width > 1, !batch.contains(where: order.sharesCells) else { return false }
        let seconds = seconds(of: batch + [order])
        return mayDelay(by: seconds) && ledger.hasTime(for: seconds)
    }

    /// Whether the first order of the batch, which is the most urgent, may wait this long.
    private func mayDelay(by seconds: Double) -> Bool {
        let ofFirst = self.seconds(of: [batch[0]])
        return seconds <= max(Self.mostDelay.factor * ofFirst, Self.mostDelay.shareOfBudget * ledger.budget)
    }

    /// The expected time of `orders` side by side: that of the longest, or all their work spread over the cores.
    private func seconds(of orders: [TrialOrder]) -> Double {
        let alone = orders.map { ledger.seconds(ofTrials: $0.trials.count, of: $0.config, rows: $0.rows) }
        let work = orders.map { Double($0.trials.count) * ledger.seconds(ofTrials: 1, of: $0.config, rows: $0.rows) }
        return max(alone.max() ?? 0, work.reduce(0, +) / Double(width(of: orders)))
    }

    /// The likely orders that fit on the idle cores. Each search gets its likeliest before any gets a second.
    private var spareOrders: [TrialOrder] {
        var idle = ledger.trials.freeCores(for: batch) - passesOfBatch
        var chosen: [TrialOrder] = []
        let likeliestFirst = likelyOrders.flatMap { $0.enumerated() }.sorted { $0.offset < $1.offset }
        for (_, order) in likeliestFirst where order.passes <= idle {
            chosen.append(order)
            idle -= order.passes
        }
        return chosen
    }

    private func makeBatch() {
        if width(of: batch) > 1 {
            make(batch, spare: spareOrders)
        } else {
            // A stop request loses the trials of one call, so these get a call each.
            for order in batch.flatMap(\.singly) where order.config.failure == nil { make([order], spare: []) }
        }
        batch = []
        likelyOrders = []
        madeTrials()
    }

    private func make(_ needed: [TrialOrder], spare: [TrialOrder]) {
        if ledger.trials.isStopped { return }
        let outcomes = ledger.trials.make(needed + spare)
        for case (let order, .success(let ends)) in zip(needed + spare, outcomes) {
            for (trial, end) in zip(order.trials, ends) { order.config.losses.add(end, of: trial) }
        }
        // If a spare trial fails, that matters only once a search asks for it.
        for (order, outcome) in zip(needed, outcomes) {
            if case .failure(let error) = outcome { order.config.failure = error }
            for trial in order.trials { order.config.losses.enter(at: trial.place, seeds: trial.seed + 1) }
        }
    }
}

extension TrialOrder {
    /// The passes over the rows, each of which takes a core. Only the trials of one seed can share a pass.
    fileprivate var passes: Int {
        let steps = config.plan.stepsPerPass
        return trials.grouped(by: \.seed).reduce(0) { $0 + ($1.count + steps - 1) / steps }
    }

    /// Orders like this one for `others`, each with one pass for each seed.
    fileprivate func inPasses(_ others: [StudyTrials.Trial]) -> [TrialOrder] {
        let cells = others.grouped(by: \.place).enumerated().map(\.self)
        return cells.grouped { $0.offset / config.plan.stepsPerPass }.map { pass in
            TrialOrder(config: config, trials: pass.flatMap(\.element), delays: delays)
        }
    }

    /// An order for each trial.
    fileprivate var singly: [TrialOrder] { trials.map { TrialOrder(config: config, trials: [$0], delays: delays) } }

    /// Whether both orders have trials at the same place of the same table.
    fileprivate func sharesCells(with other: TrialOrder) -> Bool {
        config.losses === other.config.losses && !Set(trials.map(\.place)).isDisjoint(with: other.trials.map(\.place))
    }
}
