// Lowers the step size `auto` for the error of a codec. The coordinator's thread uses this code.

internal import Collectives
internal import Compression
internal import Platform

extension RunPlan {
    /// The variance that `auto` tolerates, as a multiple of the gradient's squared norm.
    private static let toleratedNoise = 16.0
    /// The same limit for small minibatches, per row between two exchanges.
    private static let toleratedNoisePerRow = 1.5

    /// The factor for `auto`. It is 1 unless a codec's error is at least as large as what the codec keeps.
    ///
    /// `isNormalised` says that the optimizer divides by the size of the gradients, and so by that of their noise.
    func codecStepFactor(of algorithm: (any TrainingAlgorithm)?, isNormalised: Bool) throws(InputError) -> Double {
        // A `DelegatingCodec` may keep state, which measuring its error would change.
        guard let exchange = (algorithm as? any MessageAlgorithm)?.exchange, let coding = exchange.coding,
            coding.movesMeanModel, !(coding.codec.sampleCodec is any DelegatingCodec)
        else { return 1 }
        // The steps between two exchanges act like one long step.
        let steps = Double(max(exchange.period, coding.localSteps))
        if coding.hasFeedback {
            let delay = try feedbackDelay(of: coding)
            guard delay > 1 else { return 1 }
            // Feedback on both workers and server overshoots like stale gradients. One stage is milder, like momentum.
            let overshoots = coding.hasTwoStages && !isNormalised
            return 1 / (steps * (overshoots ? delay : delay.squareRoot()))
        }
        let noise = isNormalised ? 0 : try addedVariance(of: coding)
        guard noise > 1 else { return 1 }
        // The noise spreads over all parameters, and multiplies that of the rows. So tiny models and tiny minibatches
        // tolerate less of it.
        let rows = steps * Double(options.batchSize)
        let tolerated = min(Self.toleratedNoise, Double(problem.parameterCount), Self.toleratedNoisePerRow * rows)
        return min(1, tolerated / (steps * noise))
    }

    /// The variance that an unbiased codec adds to a model's gradient, as a multiple of its squared norm.
    private func addedVariance(of coding: MessageCoding) throws(InputError) -> Double {
        guard coding.codec.sampleCodec?.isUnbiased == true, !coding.omitsZeros else { return 0 }
        let error = try coding.codec.distortion(count: coding.length).error
        guard error.isFinite else { return 0 }
        // In gossip, a worker's model takes the whole error of its step, and that of its mixing.
        if coding.isGossip { return 2 * error }
        // Each stage of coding multiplies the expected squared norm. The workers' errors average out, but that of a
        // server does not.
        let growthOnWorkers = 1 + error / Double(workers)
        let growthOnServer = coding.hasTwoStages ? 1 + error : 1
        return growthOnWorkers * growthOnServer - 1
    }

    /// The mean number of exchanges for which error feedback holds a part of the gradient back; 0 if that is harmless.
    private func feedbackDelay(of coding: MessageCoding) throws(InputError) -> Double {
        let codec = coding.codec
        // The share of a vector's squared norm that one message delivers.
        var kept = 1.0
        if let large = try codec.distortionIfLarge(count: coding.length) {
            kept = large.kept
        } else if codec.dropsCoordinates && codec.sampleCodec?.checksEveryElement == false {
            // The codec samples elements at random.
            kept = try codec.distortion(count: coding.length).kept
        } else if codec.dropsCoordinates, try hasUnboundedGradients() {
            // A codec that picks the largest elements corrects an overshoot first, and spends nothing on zeros.
            kept = try codec.distortion(count: coding.length).kept / (GradientNonzeros(of: self)?.density ?? 1)
        }
        // The distortion is measured on normally distributed numbers. It says nothing about a codec that keeps none of
        // them, such as one with a fixed threshold.
        guard kept > 0 else { return 0 }
        // On average, a part of the gradient leaves with message number 1 / kept.
        return max(0, 1 / kept - 1)
    }

    private func hasUnboundedGradients() throws(InputError) -> Bool {
        if capabilities.networkCurvature != nil { return true }
        guard let steepest = try capabilities.steepestRow?() else { return false }
        return steepest > 0
    }
}
