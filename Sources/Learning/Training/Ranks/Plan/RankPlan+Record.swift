// Builds the part of the record that describes how ranks exchange messages. The coordinator's thread uses this code.

internal import Collectives
internal import Losses
internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

extension RankPlan {
    /// The settings of the exchange, and the time that the switch model predicts for each of `steps` steps.
    ///
    /// `coding` has an entry for each rank that uses a codec. `worker` supplies the sizes of variable-length messages.
    func exchangeRecord(
        steps: Int, compute: ComputeTime, coding: [CodingTotals], modelledSeconds: Double?, worker: RankWorker
    ) -> RunRecord.Exchange {
        let clock = run.options.clock
        let rule = run.options.stepRule
        let cost = clock.kind.cost
        var record = RunRecord.Exchange(
            collective: exchange.name, codec: exchange.codec, errorFeedback: coding.first?.hasFeedback ?? false,
            momentum: rule.appliedMomentum.mu, nesterov: rule.appliedMomentum.isNesterov,
            weightDecay: rule.appliedWeightDecay, clipNorm: rule.clipNorm,
            warmUpEpochs: rule.warmUpEpochs, clock: clock.name, latencySeconds: cost?.latencySeconds,
            secondsPerMegabyte: cost.map { $0.secondsPerMegabyte / clock.messageScale }, ports: cost?.ports.rawValue,
            straggler: clock.straggler == .none ? nil : clock.straggler.text,
            computeSeconds: clock.straggler.isTrace ? nil : compute.seconds, computeWasMeasured: compute.wasMeasured)
        if cost != nil && !coding.isEmpty { record.codecTime = run.codecTime(of: exchange.coding?.codec).description }
        record.network = cost?.links?.name
        record.links = cost?.links?.lines
        if case .wall = clock.kind { record.modelledSeconds = modelledSeconds }
        record.pricedParameters = clock.pricedParameters
        // There is no prediction if the computation times can differ between steps.
        if let seconds = compute.seconds, !clock.straggler.isDrawn {
            var pricing = run.pricing(exchange, ranks: rankCount, computeSeconds: seconds, coding: coding)
            pricing?.worker = worker
            record.predictedSecondsPerIteration = pricing?.seconds(steps: max(1, steps))
        }
        return record
    }

    /// Nil unless the workers' models `haveDiffered` at an evaluation, or are averaged only now and then.
    func meanExchange(haveDiffered: Bool) -> MeanExchange? {
        let facts = run.options.algorithm.facts
        guard let cost = run.options.clock.kind.cost, run.workers > 1, facts.evaluates.isMean,
            haveDiffered || exchange.period > 1, !run.options.attached.isTrial,
            let seconds = try? run.secondsOfMean(
                over: cost, listing: facts.averaged != nil && run.omitsZeros ? exchange.period : nil)
        else { return nil }
        return MeanExchange(seconds: seconds, period: facts.averaged == nil ? nil : exchange.period)
    }

    /// Why runs with the same seed differ (nil if they do not), and whether the seed determines their timing.
    func variation(_ exchange: RunRecord.Exchange) -> (variesBy: RunRecord.Variation?, hasExactTime: Bool) {
        let wasMeasured = exchange.computeWasMeasured || exchange.codecTime == CodecTime.measured.description
        let isExact = !clock.hasThreads && !wasMeasured
        let sawRace = counting?.count.hasRaced ?? false
        let isRacing = (run.workers > 1 && run.options.algorithm.facts.isRacing) || sawRace
        if isExact || !isRacing { return (nil, isExact) }
        return (clock.hasThreads ? .threads : .measuredTime, false)
    }

    /// How many of the workers' own models are evaluated after the run, and on which rows.
    ///
    /// With the default evaluation schedule, the count is limited so that these evaluations take about a tenth of the
    /// training time: see `EvaluationBudget`.
    var ownModelEvaluations: (count: Int, figures: EvaluationFigures) {
        let options = run.options
        let rows = run.problem.rowCount
        let heldOut = run.problem.summary.test?.rows
        // Together, the evaluations may visit a fifth as many rows as the training.
        let affordableRows = options.epochs.multiplied(by: rows) / 5
        let affordable = affordableRows / (heldOut ?? rows)
        return (options.limitsEvaluation ? max(2, affordable) : 64, heldOut == nil ? .training : .heldOut)
    }
}

extension RunPlan {
    /// The switch model's prediction for a step; nil under the native clock. If codec times are measured, `coding` has
    /// the ranks' measurements.
    func pricing(
        _ shape: ExchangeShape, ranks: Int, computeSeconds: Double, coding: [CodingTotals] = []
    ) -> StepPricing? {
        guard let cost = options.clock.kind.cost else { return nil }
        let measuredSeconds = coding.reduce(0.0) { $0 + $1.codecSeconds }
        let floats = coding.reduce(0) { $0 + $1.codedFloats }
        let megabytes = Double(floats) * Double(MemoryLayout<Float>.size) / 1e6
        let perMegabyte: Double =
            switch codecTime(of: shape.coding?.codec) {
            case .none, .declared: 0
            case .perMegabyte(let seconds): seconds
            case .measured: floats > 0 ? measuredSeconds / megabytes : 0
            }
        return StepPricing(
            shape: shape, workers: workers, rankCount: ranks, cost: cost,
            computeSeconds: computeSeconds * shape.minibatches, straggler: options.clock.straggler,
            codecSecondsPerMegabyte: perMegabyte)
    }
}
