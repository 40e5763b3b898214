// Says what follows from the place of the model in a host's algorithm. Any thread may use these plain values.

/// Where the model of a host's algorithm lives. The order is that of `relaxed_home`.
package enum HostedModelLocation: Sendable, CaseIterable {
    case mean, rankZero, window, server

    var evaluates: EvaluatedParameters { self == .mean ? .mean : self == .window ? .window : .rank0 }
    var hasOwnModels: Bool { self == .mean }
    var hasWindow: Bool { self == .window }
    /// Whether a server runs a program, and takes the steps.
    var hasServerProgram: Bool { self == .server }
    var hasServer: Bool { hasWindow || hasServerProgram }

    /// The options that such an algorithm supports.
    var options: Set<AlgorithmOption> {
        let own: Set<AlgorithmOption> = hasWindow ? [.updateLog] : hasServerProgram ? [] : [.collective]
        return own.union(Set<AlgorithmOption>.steps).union([.clock, .faults, .stalenessOut]).subtracting([.computeTrace]
        )
    }
}
