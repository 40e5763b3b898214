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

    /// The run's workers on a network. What it chooses depends neither on the seed nor on the machine.
    func cluster(over cost: NetworkCost) -> Cluster {
        Cluster(workers: workers, over: cost, computeSeconds: options.clock.givenComputeSeconds ?? 0)
    }

    /// Whether a run may take this exchange without being asked. It must need no dedicated server.
    func mayChoose(_ exchange: Exchange) -> Bool {
        guard let sum = exchange.sum else { return true }
        return sum.pattern == .multiServer ? workers <= Self.mostServers : sum.ranks(workers: workers) == workers
    }

    /// The AllReduce that is fastest on the network for the bytes that the run sends.
    ///
    /// The vector is exchanged in this many `parts`, one after the other. With `isFlat`, the result is never
    /// hierarchical.
    func fastestSum(over cost: NetworkCost, parts: Int = 1, isFlat: Bool = false) throws(InputError) -> SumCollective {
        let sample = sendsPlainLists ? nonzeroSample : nil
        // The lists of a user-defined problem have unknown lengths, and may be far shorter than any dense message.
        if sendsPlainLists && sample == nil { return .flat(.ring) }
        let workload = Workload(
            count: max(1, problem.parameterCount / parts), lists: parts == 1 ? sizes(of: sample) : nil)
        let all = Exchange.all(workers: workers, over: cost).filter {
            mayChoose($0) && !(isFlat && $0.sum?.pattern == nil)
        }
        // Some collectives carry lists in the codec `nonzeros`, which encodes or decodes each float about three times.
        let coding = sendsPlainLists ? options.clock.codecTime.seconds(floats: 3 * workload.count) ?? 0 : 0
        return try cluster(over: cost).fastest(among: all, for: workload) {
            CompressedCollective(rawValue: $0.name) == nil ? 0 : coding
        }.exchange.sum!
    }

    /// The seconds that the workers would need to get the exact mean of their models. `steps` is the number of local
    /// steps whose changes they would send as lists; nil if they send whole models.
    func secondsOfMean(over cost: NetworkCost, listing steps: Int?) throws(InputError) -> Double {
        let sample = steps.flatMap { makeNonzeroSample(batchSize: options.batchSize.multiplied(by: $0)) }
        return try Cluster(workers: workers, over: cost, computeSeconds: 0).fastest(
            among: Exchange.all(workers: workers, over: cost).filter(mayChoose),
            for: Workload(count: problem.parameterCount, lists: sizes(of: sample))
        ).seconds
    }

    /// The sizes of the lists that the workers sum in each step; nil if they are unknown, or if no list is sent.
    var listSizes: ListSizes? {
        hasPorts && sendsPlainLists && options.algorithm.facts.stepsAlongSum ? sizes(of: nonzeroSample) : nil
    }

    private func sizes(of sample: ListSample?) -> ListSizes? {
        sample.flatMap { $0.hasShorterLists ? ListSizes($0, workers: workers) : nil }
    }

    /// Whether messages may be lists of nonzeros, and no setting asks for anything but their exact sum.
    private var sendsPlainLists: Bool { omitsZeros && reducerSettings.isEmpty }

    /// A new sample of the rows; nil unless something depends on the lengths of lists.
    func makeNonzeroSample(batchSize: Int) -> ListSample? {
        let unweighted = (problem as? ImportanceProblem)?.problem.capabilities ?? capabilities
        let mayMatter = hasPorts || !problem.hasSparseGradients
        guard options.algorithm.facts.options.contains(.denseMessages), mayMatter, let rows = unweighted.sparseRows
        else { return nil }
        return ListSample(of: rows, batchSize: batchSize)
    }
}
