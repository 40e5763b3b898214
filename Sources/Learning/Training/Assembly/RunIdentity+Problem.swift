// Adds the problem to the identity of a run.

internal import DataRows
internal import Losses
package import Measurement
internal import Platform

extension RunIdentity {
    /// The identity of `problem`: its objective, its model and its rows. `groups` is the checksum of the groups that
    /// `--partition by:COLUMN` has read; 0 if there are none.
    ///
    /// The checksum of the rows takes a pass over them. Turn it off if the run will not be compared with runs on other
    /// data.
    package init(of problem: any MinibatchProblem, groups: UInt64 = 0, needsDataChecksum: Bool = true) {
        self.init()
        let summary = problem.summary
        // Nil leaves a setting out, and an empty text stands for a flag that is set.
        self[.objective] = summary.objective
        self[.l2] = summary.l2 == 0 ? nil : RunIdentity.number(summary.l2)
        self[.noIntercept] = summary.intercept ? nil : ""
        var testChecksum: () -> UInt64? = { nil }
        switch problem {
        case let problem as LinearProblem: testChecksum = { problem.test?.checksum }
        case let problem as SoftmaxProblem: testChecksum = { problem.test?.checksum }
        case let problem as DenseProblem:
            testChecksum = { problem.test?.checksum }
            add(problem.network)
        case let problem as SparseNetworkProblem:
            testChecksum = { problem.test?.checksum }
            add(problem.network.perceptron)
            self[.sparse] = ""
        case let problem as RatingsProblem:
            testChecksum = { problem.test?.checksum }
            self[.factors] = "\(problem.shape.factors)"
        default:
            self["problem"] = problem.capabilities.host?.facts.fingerprint
            // A host program's problem may have no checksum, so its size is included, too.
            self["size"] = "\(problem.rowCount) + \(summary.test?.rows ?? 0) rows, \(problem.parameterCount) parameters"
        }
        guard needsDataChecksum else { return }
        // With the factor 3, swapping the training rows and the test rows changes the result.
        self[Self.data] = String(problem.dataChecksum &* 3 &+ (testChecksum() ?? 0) &+ groups, radix: 16)
    }

    private mutating func add(_ network: MultilayerPerceptron) {
        let hidden = network.hidden
        self[.hidden] = hidden.isEmpty ? nil : hidden.map { "\($0)" }.joined(separator: ",")
        self[.activation] = hidden.isEmpty ? nil : network.activation.rawValue
        self[.objective] = network.loss.rawValue
    }
}
