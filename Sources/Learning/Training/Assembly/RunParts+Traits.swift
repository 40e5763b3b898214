// Collects the facts that a run's parts state for its record. The coordinator's thread uses this code.

internal import Measurement

extension RunParts {
    /// The properties of the algorithm and its exchange that the run's record lists.
    var traits: Set<RunTrait> {
        var traits: Set<RunTrait> = run.options.algorithm.facts.rowUse == .minibatches ? [] : [.usesAllRows]
        if run.capabilities.isHosted { traits.insert(.waitsForHost) }
        switch workers {
        case .inPlace: break
        case .ranks(let plan), .replay(let plan, _):
            let exchange = plan.exchange
            if plan.algorithm.largestStaleness != nil { traits.insert(.boundsStaleness) }
            if exchange.hasServer { traits.insert(.hasServer) }
            if exchange.chosenCollective != nil { traits.insert(.choosesCollective) }
            // Without a codec, lists of nonzeros only count on a modelled network.
            let omitsZeros = exchange.coding?.omitsZeros ?? (exchange.sendsLists && run.hasPorts)
            if omitsZeros { traits.insert(.omitsZeros) }
            if exchange.coding != nil && run.options.lacksCodecTime { traits.insert(.lacksCodecTime) }
        }
        return traits
    }
}
