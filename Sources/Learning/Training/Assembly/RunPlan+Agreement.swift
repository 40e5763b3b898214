// Makes the processes of a run agree on its defaults and its files. The coordinator's thread uses this code.

internal import DataRows
internal import Graphs
internal import Messaging
internal import Platform

extension RunPlan {
    /// Returns the plan and the step size that all processes agree on. The processes' defaults can differ if each reads
    /// its own file. Throws if the processes have read different models, graphs or faults.
    func agreeing(on stepSize: StepSize) throws(InputError) -> (RunPlan, StepSize) {
        guard let group = options.clock.processes?.group else { return (self, stepSize) }
        try requireSame(try startParameters(), "other initial parameters", "\(Setting.modelIn)", in: group)
        try requireSame(try graphNumbers(), "other edges or weights", "the graph", in: group)
        try requireSame(options.faults.traceNumbers, "other absences", "the trace of \(Setting.faults)", in: group)
        let own = (step: stepSize.start ?? 0, epochs: options.epochsPerEvaluation)
        let all = try group.share(ControlMessage(own)).map { $0.first(type(of: own)) }
        // All take the smallest step size, and the evaluation period of process 0.
        var options = options
        var stepSize = stepSize
        stepSize.start = all.map(\.step).min()
        options.epochsPerEvaluation = all[0].epochs
        return (with(options), stepSize)
    }

    /// Throws on all processes unless `values` have the same checksum in all of them. They were read from `file`.
    private func requireSame(
        _ values: [some BitwiseCopyable], _ difference: String, _ file: String, in group: ProcessGroup
    ) throws(InputError) {
        let checksum = unsafe values.withUnsafeBytes { unsafe Checksum.of($0) }
        let all = try group.share(ControlMessage(checksum)).map { $0.first(UInt64.self) }
        if let other = all.firstIndex(where: { $0 != all[0] }) {
            throw InputError(
                at: "process \(other)", found: difference,
                expected: "those of process 0; is \(file) the same file everywhere?")
        }
    }

    /// The edges and weights of the algorithm's graph, as numbers to compare; empty unless it comes from a file.
    private func graphNumbers() throws(InputError) -> [Double] {
        guard let text = options.algorithm.values[GraphSettings.graphFacts.key],
            let choice = try? GraphChoice(parsing: text), choice.type is FileGraph.Type
        else { return [] }
        let graph = try choice.make(workers: workers, seed: options.seed)
        return (0..<workers).flatMap { rank -> [Double] in
            // -1 stands for a slot without a neighbour.
            let targets: [Double] = graph.slots(of: rank, round: 0).map { Double($0 ?? -1) }
            return [Double(targets.count)] + targets + (graph.weights(of: rank, round: 0) ?? [])
        }
    }
}
