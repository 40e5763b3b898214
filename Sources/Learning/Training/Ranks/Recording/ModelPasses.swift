// Finds out whether passes over a large model took most of a run on sparse rows. Runs on the coordinator's thread after
// the run.

internal import Measurement
internal import Platform

/// The passes over all parameters that the workers have counted, and the minibatches that they have computed.
struct ModelPasses {
    private let plan: RankPlan
    let passes: Int
    private let minibatches: Int

    init(_ plan: RankPlan, _ workers: [RankWorker]) {
        self.plan = plan
        let computing = workers.filter { !$0.minibatches.samplers.isEmpty }
        passes = computing.reduce(0) { $0 + $1.passes }
        // A sampler numbers its minibatches from 0.
        minibatches = computing.flatMap(\.minibatches.samplers).reduce(0) { $0 + Int($1.minibatch.step) + 1 }
    }

    /// The estimated time of the passes, divided by that of the rows. Nil except for a large model on sparse rows.
    var passOverRows: Double? {
        let run = plan.run
        guard run.hasLargeModel, let rows = run.capabilities.listedRows, minibatches > 0 else { return nil }
        // `listingCost` is the time of a minibatch, as the number of parameters that a pass handles in that time.
        return Double(passes) * Double(run.problem.parameterCount) / (Double(minibatches) * run.listingCost(of: rows))
    }

    /// A remark for the record if passes took at least three quarters of the workers' time; otherwise nil.
    var figure: AlgorithmFigure? {
        // Three quarters for the passes and one for the rows make a ratio of 3.
        guard let ratio = passOverRows, ratio >= 3 else { return nil }
        let text: FigureText = """
            \(.count(passes)) passes over all \(.count(plan.run.problem.parameterCount)) parameters take most of the \
            processor time, by an estimate \(.number(ratio, digits: 2)) times as much as the rows; \
            \(plan.remedyForPasses)
            """
        return AlgorithmFigure("passOverRows", ratio, in: .exchange, text: text, isRemark: true)
    }
}
