// Collects the facts that a run's parts state for its record. The coordinator's thread uses this code.

internal import Measurement
internal import SwitchModel

extension RunParts {
    var traits: Set<RunTrait> {
        var traits: Set<RunTrait> = run.options.algorithm.facts.rowUse == .minibatches ? [] : [.usesAllRows]
        switch workers {
        case .inPlace: break
        case .ranks(let plan), .replay(let plan, _):
            let exchange = plan.exchange
            if plan.algorithm.largestStaleness != nil { traits.insert(.boundsStaleness) }
            if exchange.hasServer { traits.insert(.hasServer) }
            if exchange.pattern == .ringAllReduce { traits.insert(.sumsOnRing) }
            if exchange.coding?.omitsZeros == true { traits.insert(.omitsZeros) }
        }
        return traits
    }
}
