// Holds an optimizer's state between two runs. A saved model carries it.

/// What a built-in optimizer has learned about each parameter.
package struct OptimizerState: Sendable, Equatable {
    /// Optimizers of one family can continue each other's state, as `adam` and `adamw` do.
    package enum Family: String, Sendable {
        /// The velocity.
        case momentum
        /// The sums of the squared gradients.
        case adagrad
        /// The moving averages m and v.
        case adam

        package var vectorCount: Int { self == .adam ? 2 : 1 }
    }

    package let family: Family
    /// The steps so far, for Adam's bias correction.
    package var steps: Int
    /// Each vector is laid out like the parameters in training.
    package var vectors: [[Float]]

    package init(_ family: Family, steps: Int, vectors: [[Float]]) {
        self.family = family
        self.steps = steps
        self.vectors = vectors
    }

    /// Whether a model with this many `parameters` can continue from this state.
    package func isValid(parameters: Int) -> Bool {
        guard vectors.count == family.vectorCount, (0...Int.max / 2).contains(steps),
            vectors.allSatisfy({ $0.count == parameters && $0.allSatisfy(\.isFinite) })
        else { return false }
        // The last vector of Adagrad and Adam holds squares.
        return family == .momentum || vectors[vectors.count - 1].allSatisfy { $0 >= 0 }
    }

    /// The state after the parameters have been rearranged by `move`.
    package func rearranged(by move: ([Float]) -> [Float]) -> OptimizerState {
        OptimizerState(family, steps: steps, vectors: vectors.map(move))
    }
}
