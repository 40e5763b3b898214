package import Platform

/// The layer sizes of a multilayer perceptron. They determine when backpropagation finishes each layer's gradient
/// (section 2.3 of the book).
///
/// For one row, a layer with p parameters takes 2 p floating-point operations in the forward pass. It takes 2 p more
/// for its gradient, and 2 p to pass the derivative to the layer below, if there is one. Time is proportional to these
/// operations.
package struct LayerSizes: Sendable, Equatable {
    /// The number of weights and biases of each layer, starting after the input.
    package let parameters: [Int]

    /// `widths` has the inputs, the hidden widths and the outputs.
    package init(widths: [Int]) {
        precondition(widths.count >= 2 && widths.allSatisfy { $0 > 0 }, "widths \(widths)")
        parameters = zip(widths, widths.dropFirst()).map { inputs, outputs in (inputs + 1) * outputs }
    }

    /// Layers of any kind with these numbers of parameters, all above 0.
    package init(parameters: [Int]) { self.parameters = parameters }

    /// Parses widths such as `784-1024-10`.
    package init(parsing text: String, at place: String) throws(InputError) {
        let widths = text.split(separator: "-", omittingEmptySubsequences: false).map { Int($0) ?? 0 }
        guard (2...256).contains(widths.count), widths.allSatisfy({ (1...100_000).contains($0) }) else {
            throw InputError(
                at: place, found: TextLines.shown(text),
                expected: "2 to 256 widths from 1 to 100000, such as 784-1024-10")
        }
        self.init(widths: widths)
    }

    /// d, the parameters of all layers.
    package var parameterCount: Int { parameters.reduce(0, +) }
    /// The floating-point operations of one row's gradient: 6 p for each layer, but only 4 p for the first.
    package var operationsPerRow: Double { 6 * Double(parameterCount) - 2 * Double(parameters[0]) }

    /// The index range of each layer in the gradient. They are in the order in which backpropagation finishes them: the
    /// last layer first.
    package var ranges: [Range<Int>] {
        var end = parameterCount
        return parameters.reversed().map { count in
            defer { end -= count }
            return end - count..<end
        }
    }

    /// For each layer in the order of `ranges`, the share of the computation that passes until its gradient is ready,
    /// counted from the previous gradient. The shares add up to 1.
    ///
    /// If `overlaps` is false, all gradients count as ready at the end, so the first share is 1.
    package func shares(overlaps: Bool) -> [Double] {
        guard overlaps else { return parameters.indices.map { $0 == 0 ? 1 : 0 } }
        return parameters.indices.reversed().map { layer in
            // The last layer's gradient follows the forward pass. Any other follows the derivative of the layer above.
            let precedingParameters = layer == parameters.count - 1 ? parameterCount : parameters[layer + 1]
            return 2 * Double(precedingParameters + parameters[layer]) / operationsPerRow
        }
    }

    /// The seconds of an iteration that exchanges the layers one by one. It assumes that all workers begin and end each
    /// exchange together. `exchangeSeconds` returns the time of one exchange.
    ///
    /// A layer's exchange begins when its gradient is ready and the previous exchange has ended. Let t_ready(k) be the
    /// time at which the gradient of layer k is ready. For each k, add the times of that layer's exchange and of all
    /// later exchanges. The iteration ends at the largest of these sums.
    package func closedForm(
        computeSeconds: Double, overlaps: Bool, exchangeSeconds: (_ megabytes: Double) -> Double
    ) -> ClosedForm {
        let exchanges = ranges.map { exchangeSeconds(Double(4 * $0.count) / 1e6) }
        var readyTime = 0.0
        var endTime = 0.0
        for (k, share) in shares(overlaps: overlaps).enumerated() {
            readyTime += share * computeSeconds
            endTime = max(endTime, readyTime + exchanges[k...].reduce(0, +))
        }
        return ClosedForm(
            seconds: endTime,
            formula: overlaps ? "max_k (t_ready(k) + sum_(j<=k) t_exchange(j))" : "t_compute + sum_j t_exchange(j)")
    }
}
