// Trains twins side by side, and evaluates them. Runs on the coordinator's thread.

internal import Losses
internal import Measurement
internal import Platform

/// A twin that is to be trained: it makes the updates of `run` in this `order`, on one thread and without delays.
struct TwinJob {
    let run: RunPlan
    let order: AppliedOrder
}

extension StudyPasses {
    /// The final loss of each twin; nil if a gradient was not finite. Twins are not timed, so up to `mostAtOnce` run
    /// side by side, as far as the spare memory allows.
    func finalLosses(of jobs: [TwinJob], mostAtOnce: Int) throws -> [Double?] {
        guard let run = jobs.first?.run else { return [] }
        let evaluator = try run.problem.makeEvaluator(team: team)
        func loss(of twin: any Twin) throws(InputError) -> Double? {
            var gradient: [Double] = []
            let parameters = twin.parameters
            let evaluation = try evaluator.evaluate(parameters.span, run.rowsOfLoss, gradient: &gradient)
            return (evaluation.test ?? evaluation.train)?.loss
        }
        var losses: [Double?] = []
        while losses.count < jobs.count {
            let first = try makeTwin(of: jobs[losses.count].run)
            // The size of the first twin shows how many fit into memory.
            let affordable = max(1, run.spareModelBytes / max(1, first.bytes))
            let group = Array(jobs.dropFirst(losses.count).prefix(min(mostAtOnce, team.count, affordable)))
            let twins = try [first.twin] + group.dropFirst().map { try makeTwin(of: $0.run).twin }
            let areFinite = Locked(group.map { _ in false })
            team.run { [orders = group.map(\.order), stop] rank in
                guard rank < twins.count else { return }
                let isFinite = twins[rank].follow(orders[rank], stop: stop)
                areFinite.withLock { $0[rank] = isFinite }
            }
            if stop.isRequested { throw CancellationError() }
            for (twin, isFinite) in zip(twins, areFinite.withLock { $0 }) {
                losses.append(isFinite ? try loss(of: twin) : nil)
            }
        }
        return losses
    }

    private func makeTwin(of run: RunPlan) throws(InputError) -> (twin: any Twin, bytes: Int) {
        try run.makeTwin(team: threads(for: run).team, stop: stop)
    }
}
