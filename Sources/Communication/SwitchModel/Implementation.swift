/// Three ways to implement data-parallel SGD, for comparing their cost when the model and the gradient differ in size
/// (section 2.1.2 of the book).
///
/// Messages keep their size in this model: a sum of sparse gradients does not become denser.
package enum Implementation: String, Sendable, CaseIterable, Encodable {
    /// Ring AllReduce of the gradients.
    case gradientAggregation = "gradient-aggregation"
    /// Ring AllReduce of the models.
    case modelAggregation = "model-aggregation"
    /// Each worker is the server of one chunk: it receives gradients and returns the model.
    case globalReplica = "global-replica"

    /// The sizes of the two vectors as they are sent, in megabytes of 10^6 bytes.
    package struct Sizes: Sendable, Equatable {
        package let gradient: Double
        package let model: Double

        package init(gradient: Double, model: Double) {
            self.gradient = gradient
            self.model = model
        }
    }

    /// The programs of one exchange.
    package func programs(workers: Int, _ sizes: Sizes) -> any RankPrograms {
        switch self {
        case .gradientAggregation: PatternPrograms(.ringAllReduce, workers: workers, megabytes: sizes.gradient)
        case .modelAggregation: PatternPrograms(.ringAllReduce, workers: workers, megabytes: sizes.model)
        case .globalReplica:
            PushAndPull(
                push: PatternPrograms(.multiServer, workers: workers, megabytes: sizes.gradient),
                pull: PatternPrograms(.multiServer, workers: workers, megabytes: sizes.model))
        }
    }

    /// The makespan of one exchange; nil if the network is not uniform.
    package func closedForm(workers: Int, _ sizes: Sizes, over cost: NetworkCost) -> ClosedForm? {
        guard cost.links == nil else { return nil }
        // The time is linear in the size. So gradients one way and models back cost as much as their mean both ways.
        let (pattern, megabytes, transferText): (Pattern, Double, String) =
            switch self {
            case .gradientAggregation: (.ringAllReduce, sizes.gradient, "2 t_gradient")
            case .modelAggregation: (.ringAllReduce, sizes.model, "2 t_model")
            case .globalReplica: (.multiServer, (sizes.gradient + sizes.model) / 2, "(t_gradient + t_model)")
            }
        let latenciesOverlap = pattern == .multiServer && cost.ports == .pipelined && workers > 1
        let latencyCountText = latenciesOverlap ? "2" : "2 (N-1)"
        return ClosedForm(
            seconds: pattern.closedForm(workers: workers, megabytes: megabytes, over: cost).seconds,
            formula: "\(latencyCountText) t_latency + (N-1)/N \(transferText)")
    }

    /// The makespan of one exchange, from the closed form if there is one, otherwise from a simulation.
    package func seconds(workers: Int, _ sizes: Sizes, over cost: NetworkCost) -> Double {
        if let closed = closedForm(workers: workers, sizes, over: cost) { return closed.seconds }
        let programs = programs(workers: workers, sizes)
        return Timeline(running: programs, cost: cost, keepingPassages: false).makespan
    }
}

/// A multi-server exchange in which the workers send gradients to the servers, and the servers send the model back.
private struct PushAndPull: RankPrograms {
    let push: PatternPrograms
    let pull: PatternPrograms

    var rankCount: Int { push.rankCount }

    func operation(of rank: Int, at step: Int) -> RankOperation? {
        // The first half has three operations for each peer: a wait for the port, a send and a receive.
        (step < 3 * (push.workers - 1) ? push : pull).operation(of: rank, at: step)
    }
}
