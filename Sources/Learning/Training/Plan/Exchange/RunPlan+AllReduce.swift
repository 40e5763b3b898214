// Chooses the AllReduce of a run on a modelled network. The coordinator's thread uses this code.

internal import Collectives
internal import Messaging
internal import Platform
internal import SwitchModel

extension RunPlan {
    /// In `multi-server`, N (N - 1) messages are in flight at once. With more workers, they take too much memory.
    private static let mostServers = 1_024

    /// The modelled network, if the user has left the choice of the collective to the run.
    var networkOfChoice: NetworkCost? { options.exchange.collective == nil ? options.clock.kind.cost : nil }

    /// The AllReduce that is fastest on the network for the bytes that the run sends. It needs no dedicated server.
    ///
    /// The vector is exchanged in this many `parts`, one after the other. With `isFlat`, the result is never
    /// hierarchical. The choice depends neither on the seed nor on the machine.
    func fastestSum(over cost: NetworkCost, parts: Int = 1, isFlat: Bool = false) -> SumCollective {
        let candidates = PlainExchange.all(workers: workers, over: cost).filter { exchange in
            switch exchange.sum {
            case .flat(.multiServer): workers <= Self.mostServers
            case .flat(let algorithm): algorithm.ranks(workers: workers) == workers
            case .hierarchical: !isFlat
            }
        }
        let elements = max(1, problem.parameterCount / parts)
        let clock = options.clock
        // Steps overlap only on unequal links. On equal ones, nil compares the times of single exchanges.
        let computing = cost.links == nil ? nil : (clock.givenComputeSeconds ?? 0)
        let sample = nonzeroSample
        // The lists of a user-defined problem have unknown lengths, and may be far shorter than any dense message.
        if sendsPlainLists && sample == nil { return .flat(.ring) }
        let hasShorterLists = sendsPlainLists && sample?.hasShorterLists == true
        return PlainExchange.fastest(among: candidates, computing: computing) { exchange, computing in
            let isCoded = sendsPlainLists && CompressedCollective(rawValue: exchange.name) != nil
            // The codec `nonzeros` encodes or decodes each float about three times in an exchange.
            let codingSeconds = isCoded ? (clock.codecTime.seconds(floats: 3 * elements) ?? 0) : 0
            let sendsLists = isCoded || hasShorterLists
            let floatsOfLists = sendsLists ? sample?.equivalentFloats(in: exchange.sum) : nil
            return codingSeconds + exchange.seconds(floats: floatsOfLists ?? elements, over: cost, computing: computing)
        }.sum
    }

    /// Whether messages may be lists of nonzeros, and no setting asks for anything but their exact sum.
    private var sendsPlainLists: Bool { omitsZeros && reducerSettings.isEmpty }

    /// A new sample of the rows; nil unless something depends on the lengths of lists.
    func makeNonzeroSample() -> NonzeroSample? {
        let unweighted = (problem as? ImportanceProblem)?.problem.capabilities ?? capabilities
        let mayMatter = hasPorts || !problem.hasSparseGradients
        guard options.algorithm.facts.options.contains(.denseMessages), mayMatter, let rows = unweighted.sparseRows
        else { return nil }
        return NonzeroSample(of: rows, workers: workers, batchSize: options.batchSize)
    }
}
