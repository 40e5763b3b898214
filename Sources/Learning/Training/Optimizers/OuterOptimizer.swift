// Turns changes of models into the gradients of an optimizer. One thread at a time uses an instance.

internal import Messaging

/// An optimizer that steps along the change of a model. eta is the outer step size.
protocol OuterOptimizer {
    /// Moves x by one step along the gradient -`change`.
    func move(_ x: Vector, by change: Vector, _ eta: Float)

    /// Makes a step from `start`, with step size eta * `unit` and gradient (`start` - `mean`) / `unit`. The new model
    /// is written to `mean`, and `start` is used as scratch space. `unit` is 1, or the workers' local step size.
    func move(from start: Vector, towards mean: Vector, _ eta: Float, unit: Float)
}

/// Adapts any optimizer for outer steps, by passing it the negative change of the model as a gradient.
struct PseudoGradients: OuterOptimizer {
    let optimizer: any Optimizer

    func move(_ x: Vector, by change: Vector, _ eta: Float) {
        optimizer.descend(x, along: change, eta, share: -1, in: 0..<x.count)
    }

    func move(from start: Vector, towards mean: Vector, _ eta: Float, unit: Float) {
        mean.add(-1, times: start)
        optimizer.descend(start, along: mean, eta * unit, share: -1 / unit, in: 0..<start.count)
        mean.copy(from: start)
    }
}
