// serial-reference: data-parallel SGD by a single worker, with batches of N B rows (section 1.2.3 of the book). Runs on
// the thread of a single rank.

package import Messaging
package import Platform

/// x_(t+1) = x_t - gamma (1/N) sum_n g_n(x_t), where one worker computes the gradients of all N workers, on the rows
/// that they would take.
package struct SerialReference: MessageAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "serial-reference", summary: "one worker computes what N data-parallel workers would",
        section: "1.2.3", theorem: .stochasticGradient, options: Set<AlgorithmOption>.steps.union([.clock])
    ).with(rule: "x -= gamma (1/N) sum_n g_n(x)")

    package init(_ settings: inout NamedSettings, for run: RunPlan) {}

    package func ranks(workers: Int) -> Int { 1 }

    package func run(_ worker: RankWorker, over communicator: Communicator) throws {
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            worker.descend(step.size, share: 1 / Float(worker.workers))
        }
    }
}
