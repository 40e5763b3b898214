// Makes smaller problems from samples of the training rows, for trying step sizes. The coordinator's thread uses this
// code.

internal import DataRows
internal import Losses
package import Platform

/// A built-in problem, whose rows can be sampled and held out.
package protocol SampledProblem: MinibatchProblem {
    /// Returns the same problem on about `share` of the training rows. A quarter of the sample is held out as test
    /// rows. Nil if the sample would have too few rows.
    func sample(share: Double) throws(InputError) -> Self?
    /// Like `sample`, but the model has parameters only for what the sample uses. `neededGrowth` is the factor by which
    /// the sample must grow until rare features hardly matter. `isShuffled` puts the training rows in a random order.
    func compactSample(share: Double, isShuffled: Bool) throws(InputError) -> (problem: Self, neededGrowth: Double)?
    /// The limits for the rows of a sample that shows which step size suits all rows.
    var usualSampleRows: ClosedRange<Double> { get }
    /// The share of the training rows that are not of the most frequent class; 1 without classes.
    var minorityShare: Double { get }
}

extension SampledProblem {
    /// The test loss of the best constant prediction. It is infinite if the training rows lack a class of the test
    /// rows.
    package var constantLoss: Double { capabilities.constantLoss?(false) ?? .infinity }
    /// The loss of the best constant prediction on the training rows.
    package var constantTrainingLoss: Double? { capabilities.constantLoss?(true) }
}

extension LinearProblem: SampledProblem {
    package var usualSampleRows: ClosedRange<Double> { 5_000...50_000 }

    package func sample(share: Double) throws(InputError) -> LinearProblem? {
        try train.sample(share: share).map { LinearProblem(objective: objective, train: $0, test: $1) }
    }

    package func compactSample(share: Double, isShuffled: Bool) throws(InputError) -> (
        problem: LinearProblem, neededGrowth: Double
    )? {
        guard let sample = try SparseSample(of: train, share: share, isShuffled: isShuffled) else { return nil }
        return (LinearProblem(objective: objective, train: sample.train, test: sample.held), sample.neededGrowth)
    }

    package var minorityShare: Double { objective.loss == .squared ? 1 : train.minorityShare(classes: 2) }
}

extension SoftmaxProblem: SampledProblem {
    package var usualSampleRows: ClosedRange<Double> { 5_000...50_000 }

    package func sample(share: Double) throws(InputError) -> SoftmaxProblem? {
        guard let (rows, held) = try train.sample(share: share) else { return nil }
        return try SoftmaxProblem(l2: objective.l2, intercept: objective.intercept, train: rows, test: held)
    }

    package func compactSample(share: Double, isShuffled: Bool) throws(InputError) -> (
        problem: SoftmaxProblem, neededGrowth: Double
    )? {
        guard let sample = try SparseSample(of: train, share: share, isShuffled: isShuffled) else { return nil }
        let problem = try SoftmaxProblem(
            l2: objective.l2, intercept: objective.intercept, train: sample.train, test: sample.held)
        return (problem, sample.neededGrowth)
    }

    package var minorityShare: Double { train.minorityShare(classes: objective.classes) }
}

extension DenseProblem: SampledProblem {
    package var usualSampleRows: ClosedRange<Double> { 2_000...100_000 }

    package func sample(share: Double) throws(InputError) -> DenseProblem? {
        guard let (rows, held) = try train.sample(share: share) else { return nil }
        return try DenseProblem(network: network, train: rows, test: held)
    }

    /// Nil, because dense rows use all parameters.
    package func compactSample(share: Double, isShuffled: Bool) -> (problem: DenseProblem, neededGrowth: Double)? {
        nil
    }

    package var minorityShare: Double {
        network.loss == .squared ? 1 : train.minorityShare(classes: network.classCount)
    }
}

extension RatingsProblem: SampledProblem {
    package var usualSampleRows: ClosedRange<Double> { 100_000...100_000 }

    package func sample(share: Double) throws(InputError) -> RatingsProblem? {
        try train.sample(share: share).map { RatingsProblem(shape, train: $0, test: $1, counts: $0.counts) }
    }

    /// The same model on a `RatingsSample`, with parameters only for its users and items. With fewer ratings for each
    /// of them than the full data have, the sample overfits sooner, and so needs to grow.
    package func compactSample(share: Double, isShuffled: Bool) throws(InputError) -> (
        problem: RatingsProblem, neededGrowth: Double
    )? {
        guard let sample = try RatingsSample(of: train, share: share, isShuffled: isShuffled) else { return nil }
        let unscaled = try MatrixFactorisation(
            users: sample.userCount, items: sample.itemCount, factors: shape.factors, mean: shape.mean,
            deviation: shape.deviation, l2: shape.scaled(to: 1).l2)
        let problem = RatingsProblem(
            unscaled.scaled(to: shape.scale), train: sample.train, test: sample.held,
            counts: sample.train.counts(users: sample.userCount, items: sample.itemCount))
        return (problem, 1 / sample.relativeDensity)
    }

    package var minorityShare: Double { 1 }
}
