// Makes the local steps of clients. Runs on the thread of each client.

internal import Kernels
internal import Messaging
internal import Platform

/// The training that a client does between its download and its upload: `period` steps, or `local-epochs` passes over
/// its rows.
///
/// A client keeps no optimizer state: momentum and Adam's averages start from 0 in each round.
struct LocalTraining: Sendable {
    static let settings = [
        SettingFacts("period", default: nil, "H, a client's steps in a round. Default: 8"),
        SettingFacts("local-epochs", default: nil, "a client's passes over its rows in a round, instead of `period`"),
    ]
    static let proxSetting = SettingFacts(
        "prox", default: "0", "mu: clients add (mu / 2) norm(y - x)^2 to their loss (FedProx)")

    private enum Length {
        /// A fixed number of minibatches of exactly B rows. The client continues in its rows where its last round
        /// ended.
        case steps(Int)
        /// A fixed number of passes over all of the client's rows. The last minibatch of a pass may be shorter.
        case passes(Int)
    }

    /// The buffers for local steps. One client at a time uses them.
    private final class Workspace: @unchecked Sendable {
        // Sendable: only one client at a time uses it. Clients that train at the same time have separate workspaces.
        let start, gradient: Vector
        let optimizer: any Optimizer
        let honest: any MinibatchGradients
        /// Computes gradients with flipped labels, for Byzantine clients; nil without that attack.
        let poisoned: (any MinibatchGradients)?

        init(_ plan: RunPlan, batchSize: Int, poisoned: (any MinibatchProblem)?) throws(InputError) {
            let d = plan.problem.parameterCount
            start = try Vector(count: d)
            gradient = try Vector(count: d)
            optimizer = try plan.options.stepRule.makeOptimizer(for: 0..<d)
            honest = try plan.makeGradients(batchSize: batchSize)
            self.poisoned = try poisoned?.makeGradients(batchSize: batchSize)
        }
    }

    private let length: Length
    private let prox: Float
    private let plan: RunPlan
    private let workspaces: [Workspace]
    /// The clients from this rank on are Byzantine.
    private let firstByzantineRank: Int

    /// Prepares for `seats` clients that train at the same time. With `takesProx`, reads the setting `prox`.
    init(_ settings: inout NamedSettings, for run: RunPlan, seats: Int, takesProx: Bool) throws(InputError) {
        // The default 0 is out of range, and means that the setting was not given.
        let period = try settings.integer("period", default: 0, in: 1...1_000_000)
        let passes = try settings.integer("local-epochs", default: 0, in: 1...1_000_000)
        if period > 0 && passes > 0 {
            throw InputError(at: settings.place, found: "period and local-epochs", expected: "only one of them")
        }
        let stepCount = period > 0 ? period : 8
        length = passes > 0 ? .passes(passes) : .steps(stepCount)
        let text = takesProx ? settings.take("prox") ?? "0" : "0"
        guard let prox = Float(text), prox >= 0, prox.isFinite else {
            throw InputError(at: settings.place, found: "prox=\(text)", expected: "prox to be a number of at least 0")
        }
        self.prox = prox
        plan = run
        let attack = run.options.exchange.attack
        firstByzantineRank = run.workers - (attack?.liars ?? 0)
        let poisoned = try attack?.poisoned(run.problem)
        let batchSize = passes > 0 ? min(run.options.batchSize, run.rowCount) : run.options.batchSize
        // If only one rank runs at a time, all seats share one workspace.
        workspaces = try (0..<(run.ranksTakeTurns ? 1 : seats)).map { _ throws(InputError) in
            try Workspace(run, batchSize: batchSize, poisoned: poisoned)
        }
    }

    var hasProx: Bool { prox > 0 }

    /// The rows that a client with `rows` rows visits in a round.
    func visited(of rows: Double) -> Double {
        switch length {
        case .steps(let count): Double(count) * Double(plan.options.batchSize)
        case .passes(let count): Double(count) * (rows - Double(droppedRows(of: Int(rows))))
        }
    }

    /// The steps that a client with `rows` rows makes in a round.
    func steps(of rows: Int) -> Int {
        switch length {
        case .steps(let count): count
        case .passes(let count): count * stepsPerPass(rows)
        }
    }

    /// The number of minibatches in a pass, rounded up.
    private func stepsPerPass(_ rows: Int) -> Int { (rows - droppedRows(of: rows) - 1) / plan.options.batchSize + 1 }

    /// The number of rows that a pass skips because they do not fill a minibatch. A client with fewer rows than one
    /// minibatch skips none.
    private func droppedRows(of rows: Int) -> Int {
        plan.dropsLastRows && rows > plan.options.batchSize ? rows % plan.options.batchSize : 0
    }

    private func batchSize(ofStep step: Int, _ rows: Int) -> Int {
        let fullSize = plan.options.batchSize
        guard case .passes = length else { return fullSize }
        let rowsDoneInPass = (step % stepsPerPass(rows)) * fullSize
        return min(fullSize, rows - rowsDoneInPass)
    }

    /// Trains from the model in `y`, and then overwrites `y` with the change of the model. `correct` may modify each
    /// gradient before its step.
    ///
    /// A modelled clock charges each minibatch in proportion to its rows. If a gradient is not finite, the change is 0,
    /// and the run ends as diverged. Returns false after a stop request or at the time limit. The change is then
    /// incomplete, and must not be used.
    @discardableResult func train(
        _ y: Vector, of client: RankWorker, seat: Int, stepSize: Float, correct: (_ gradient: Vector) -> Void = { _ in }
    ) throws -> Bool {
        let workspace = workspaces[seat % workspaces.count]
        let rows = client.rowCount
        let g = workspace.gradient
        let isByzantine = client.rank >= firstByzantineRank
        let source = isByzantine ? (workspace.poisoned ?? workspace.honest) : workspace.honest
        return try compute(on: client) { stepCount in
            workspace.start.copy(from: y)
            workspace.optimizer.reset()
            for step in 0..<stepCount {
                if client.run.mustEnd(.max) { break }
                guard client.minibatches.nextGradient(rows: batchSize(ofStep: step, rows), by: source, at: y, into: g)
                else {
                    y.fill(with: 0)
                    return false
                }
                correct(g)
                if prox > 0 { g.add(prox, times: y, minus: workspace.start) }
                workspace.optimizer.descend(y, along: g, stepSize, share: 1, in: 0..<y.count)
            }
            y.add(-1, times: workspace.start)
            return true
        }
    }

    /// Runs `body` as the client's training of one round, for which a modelled clock charges. If `body` returns false,
    /// a gradient was not finite, and the run ends as diverged.
    ///
    /// `body` gets the number of steps to make. If the run must end, this method asks the server to discard the round,
    /// and returns false.
    @discardableResult func compute(on client: RankWorker, _ body: (_ steps: Int) -> Bool) throws -> Bool {
        let rows = client.rowCount
        let fullSize = Double(plan.options.batchSize)
        var isCutShort = false
        func share(ofStep step: Int) -> Double { Double(batchSize(ofStep: step, rows)) / fullSize }
        try client.compute(steps: steps(of: rows), share: share) { count in
            isCutShort = count < steps(of: rows)
            return body(count)
        }
        guard isCutShort || client.run.mustEnd(.max) else { return true }
        // A rank that is behind the wall clock catches up, so its last step can end just before the deadline.
        client.run.noteTime(isCutShort ? client.run.deadline.map { max($0.nextUp, client.run.communicator.now) } : nil)
        client.run.endSoon(after: client.ended)
        return false
    }

    /// Trains the model in `y` by sparse steps. Call it within `compute`. Stops and returns false if a gradient is not
    /// finite.
    func makeSteps(_ count: Int, on y: Vector, of client: RankWorker, by descent: SparseDescent, stepSize: Float)
        -> Bool
    {
        let rows = client.rowCount
        let sampler = client.sampler
        for step in 0..<count {
            if client.run.mustEnd(.max) { break }
            sampler.advance(rows: batchSize(ofStep: step, rows))
            guard descent.computeGradient(ofChosenRows: sampler, weight: 1, at: y) else { return false }
            descent.descend(y, stepSize, share: 1)
        }
        return true
    }
}
