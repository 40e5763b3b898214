// What was exchanged in a run, and what the switch model predicts for it. The coordinator's thread, while the ranks are idle.

internal import Collectives
internal import Measurement
internal import Messaging
internal import SwitchModel

/// What one rank has encoded and decoded: see `CodedMessages`.
struct CodingTotals {
    let hasFeedback: Bool
    let uncompressedBytes: Int
    let encodedBytes: Int
    let codecSeconds: Double

    init(_ coded: CodedMessages) {
        (hasFeedback, codecSeconds) = (coded.hasFeedback, coded.codecSeconds)
        (uncompressedBytes, encodedBytes) = (coded.uncompressedBytes, coded.encodedBytes)
    }
}

extension FabricRunner {
    func exchangeFigures(of state: TrainingState) -> RunRecord.Exchange {
        let (clock, rule) = (plan.options.clock, plan.options.stepRule)
        let cost = clock.kind.cost
        let coded = workers.compactMap(coding)
        let shape = exchange
        var figures = RunRecord.Exchange(
            collective: shape.name, codec: shape.codec, errorFeedback: coded.first?.hasFeedback ?? false,
            momentum: rule.momentum, nesterov: rule.isNesterov, weightDecay: rule.weightDecay, clipNorm: rule.clipNorm,
            warmUpEpochs: rule.warmUpEpochs, clock: clock.name, latencySeconds: cost?.latencySeconds,
            secondsPerMegabyte: cost.map { $0.secondsPerMegabyte / clock.messageScale }, ports: cost?.ports.rawValue,
            straggler: clock.straggler == .none ? nil : clock.straggler.text,
            computeSeconds: clock.straggler.isTrace ? nil : compute.seconds,
            computeWasMeasured: compute.wasMeasured)
        if cost != nil && !coded.isEmpty { figures.codecTime = clock.codecTime.description }
        figures.figures["network"] = cost?.links?.name
        if case .wall = clock.kind { figures.figures["modelledSeconds"] = schedule?.modelledSeconds }
        figures.pricedParameters = clock.pricedParameters
        if let cost, let compute = compute.seconds, !clock.straggler.isDrawn {
            figures.predictedSecondsPerIteration = StepPricing(
                shape: shape, workers: plan.workers, rankCount: rankCount, cost: cost,
                computeSeconds: compute * shape.minibatches,
                straggler: clock.straggler, codecSecondsPerMegabyte: codecSecondsPerMegabyte, worker: workers[0]
            ).seconds(steps: Int(max(1, state.updates)))
        }
        figures.note = algorithm.warning(about: models) ?? shape.note
        if case let steps = workers.reduce(0, { $0 + $1.unconvergedSteps }), steps > 0 {
            let warning = "the aggregate had not converged in \(steps) of \(state.updates) steps"
            figures.note = figures.note.map { "\($0); \(warning)" } ?? warning
        }
        guard state.updates > 0 else { return figures }
        let iterations = Double(state.updates)
        figures.secondsPerIteration = state.seconds / iterations
        if shape.mayDrop {
            let dropped = workers.reduce(0) { $0 + $1.recorder.dropped + $1.recorder.collected(at: state.updates) }
            figures.droppedGradients = dropped
            figures.droppedShare =
                Double(dropped) / (Double(dropped) + iterations * Double(algorithm.gradientsPerUpdate))
        }
        figures.faults = faultFigures
        let traffic = traffic
        figures.bytesPerIteration = Double(traffic.bytes) / iterations
        figures.messagesPerIteration = Double(traffic.messages) / iterations
        let (plain, encoded) = coded.reduce((0, 0)) { ($0.0 + $1.uncompressedBytes, $0.1 + $1.encodedBytes) }
        if encoded > 0 {
            figures.compressionRatio = Double(plain) / Double(encoded)
            figures.codecSecondsPerIteration = coded.map(\.codecSeconds).max().map { $0 / iterations }
        }
        return figures
    }

    /// What the injected faults did; nil if there were none to inject.
    private var faultFigures: RunRecord.Faults? {
        let options = plan.options
        if options.faults.isNone { return nil }
        let all = (0..<rankCount).compactMap { traffic(of: $0) }
        return RunRecord.Faults(
            name: options.faults.description, messages: all.reduce(0) { $0 + $1.received.messages },
            lost: all.reduce(0) { $0 + $1.lost }, missing: all.reduce(0) { $0 + $1.missing },
            stoppedSteps: workers.reduce(0) { $0 + $1.stoppedSteps }, effect: options.algorithm.facts.underFaults)
    }

    /// The seconds that a modelled clock charges for coding a megabyte. If coding is measured, this is the average over all ranks.
    private var codecSecondsPerMegabyte: Double {
        switch plan.options.clock.codecTime {
        case .none: return 0
        case .perMegabyte(let seconds): return seconds
        case .measured:
            let (seconds, floats) = workers.compactMap(\.coded).reduce((0.0, 0)) {
                ($0.0 + $1.codecSeconds, $0.1 + $1.codedFloats)
            }
            return floats > 0 ? seconds / (Double(floats) * 4 / 1e6) : 0
        }
    }
}
