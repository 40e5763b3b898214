// Defines where a host program's algorithm keeps its model.

/// Where a host program's algorithm keeps its model. The cases are in the order of `relaxed_home` in relaxed.h.
package enum HostedModelLocation: Sendable, CaseIterable {
    case mean, rankZero, window, server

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
        let own: Set<AlgorithmOption> =
            if hasWindow { [.updateLog] } else if hasServerProgram { [] } else { [.collective] }
        return own.union(Set<AlgorithmOption>.steps).union([.clock, .faults, .stalenessOut]).subtracting([.computeTrace]
        )
    }
}
