// Makes smaller problems from the training rows, on which step sizes are tried. The coordinator's thread uses it.

internal import Datasets
internal import Objectives
package import Platform

/// A problem whose rows the library has, so that it can hold some of them out.
package protocol SampledProblem: MinibatchProblem {
    /// The same model on about `share` of the training rows. A quarter of these become its test rows. Nil if there are
    /// too few.
    func sample(share: Double, team: WorkerTeam) throws(InputError) -> Self?
    /// The share of the training rows that are not of the most frequent class; 1 without classes.
    var minorityShare: Double { get }
}

extension LinearProblem: SampledProblem {
    package func sample(share: Double, team: WorkerTeam) throws(InputError) -> LinearProblem? {
        try train.sample(share: share, team: team).map { LinearProblem(objective: objective, train: $0, test: $1) }
    }

    package var minorityShare: Double { objective.loss == .squared ? 1 : train.minorityShare(classes: 2) }
}

extension SoftmaxProblem: SampledProblem {
    package func sample(share: Double, team: WorkerTeam) throws(InputError) -> SoftmaxProblem? {
        guard let (rows, held) = try train.sample(share: share, team: team) else { return nil }
        return try SoftmaxProblem(l2: objective.l2, intercept: objective.intercept, train: rows, test: held)
    }

    package var minorityShare: Double { train.minorityShare(classes: objective.classes) }
}

extension DenseProblem: SampledProblem {
    package func sample(share: Double, team: WorkerTeam) throws(InputError) -> DenseProblem? {
        guard let (rows, held) = try train.sample(share: share, team: team) else { return nil }
        return try DenseProblem(network: network, train: rows, test: held)
    }

    package var minorityShare: Double { network.loss == .softmax ? train.minorityShare(classes: network.outputs) : 1 }
}

extension RatingsProblem: SampledProblem {
    package func sample(share: Double, team: WorkerTeam) throws(InputError) -> RatingsProblem? {
        try train.sample(share: share, team: team).map { RatingsProblem(shape, train: $0, test: $1, counts: $0.counts) }
    }

    package var minorityShare: Double { 1 }
}
