// The advice of `relaxed advise` when the gradient and the model differ in size. The main thread uses this code.

import Planning
import Reporting
import SwitchModel

/// Recommends one of the three implementations of section 2.1.2 of the book. All compute the same steps, so the one
/// with the shortest iteration wins.
struct ImplementationAdvice: AdviceText, JSONRecord {
    private let costs: ImplementationCosts
    private let workers: Int
    private let network: NetworkCost
    private let computeSeconds: Double

    init(_ sizes: Implementation.Sizes, workers: Int, over network: NetworkCost, computeSeconds: Double) {
        costs = ImplementationCosts(sizes, workers: workers, over: network)
        self.workers = workers
        self.network = network
        self.computeSeconds = computeSeconds
    }

    var lines: [ImplementationCosts.Line] { costs.lines }
    private var secondsPerIteration: Double { computeSeconds + costs.fastest[0].seconds }

    var json: JSONObject {
        costs.json.merging([
            "workers": workers, "computeSeconds": computeSeconds, "latencySeconds": network.latencySeconds,
            "secondsPerMegabyte": network.secondsPerMegabyte, "network": network.links?.name,
            "links": network.links?.lines, "secondsPerIteration": secondsPerIteration,
        ])
    }

    func text(isDetailed: Bool) -> String {
        let head = """
            \(costs.sizesText), \(workers) workers, \(network.summary); a minibatch takes \
            \(Quantity.seconds(computeSeconds))
            Advice: \(costs.fastest[0].implementation.rawValue), \(Quantity.seconds(secondsPerIteration)) an iteration.
            """
        return head.wrapped() + "\n\n" + costs.text
    }
}
