// Defines where a host program's algorithm keeps its model.

/// Where a host program's algorithm keeps its model. The cases are in the order of `relaxed_home` in relaxed.h.
package enum HostedModelLocation: Sendable, CaseIterable {
    /// Each worker has its own model, and the run evaluates their mean.
    case mean
    /// All workers keep the same model, and the run evaluates that of rank 0.
    case rankZero
    /// The model is in a server's window, which the workers pull from and push to.
    case window
    /// The model belongs to a server that runs a loop of the host program.
    case server

    var evaluates: EvaluatedParameters {
        if self == .mean { return .mean }
        return self == .window ? .window : .rank0
    }
    var hasOwnModels: Bool { self == .mean }
    var hasWindow: Bool { self == .window }
    /// Whether the server runs a loop of the host program, and makes the steps.
    var hasServerProgram: Bool { self == .server }
    var hasServer: Bool { hasWindow || hasServerProgram }

    /// The options that such an algorithm supports.
    var options: Set<AlgorithmOption> {
        let specific: Set<AlgorithmOption> =
            if hasWindow { [.updateLog] } else if hasServerProgram { [] } else { [.collective] }
        let common = Set<AlgorithmOption>.steps.union([.clock, .faults, .stalenessOut])
        return specific.union(common).subtracting([.computeTrace])
    }
}
