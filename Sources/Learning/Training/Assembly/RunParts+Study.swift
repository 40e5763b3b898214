// Decides which extra runs a staleness study can make for a run. The coordinator's thread uses this code.
//
// A control run changes one condition of the run, to time its effect. A twin repeats the updates without staleness.

internal import DataRows
internal import Measurement
internal import Messaging
package import Platform

extension RunParts {
    private var algorithm: any TrainingAlgorithm {
        switch workers {
        case .inPlace(let algorithm, _): algorithm
        case .ranks(let plan), .replay(let plan, _): plan.algorithm
        }
    }

    /// Whether a `RunExplainer` can repeat this run. False for replays, and for runs over several processes.
    var mayBeRepeated: Bool { run.options.clock.processes == nil && run.options.replay == nil }

    /// Whether a study can also time variations after the run. It cannot with a host program's model or algorithm,
    /// which keeps a state for the latest run.
    private var mayBeTimed: Bool { mayBeRepeated && !run.capabilities.isHosted && run.options.algorithm.hosted == nil }

    /// Whether a repeat of the run can measure the gradient error.
    var comparesGradients: Bool { mayBeTimed && (algorithm as? any GradientComparing)?.comparesGradients == true }

    /// The algorithm, if control runs can show where its workers spend their time. Nil with stragglers, which would
    /// dominate the time.
    var sharingOneModel: (any SharingOneModel)? {
        mayBeTimed && run.workers > 1 && !run.hasStragglers ? algorithm as? any SharingOneModel : nil
    }

    /// Whether the run has one worker that a straggler model may slow down, and a control run can show its usual speed.
    /// A straggler trace replaces all times, so there is no usual speed.
    var isDisturbedBaseline: Bool {
        mayBeTimed && run.workers == 1 && run.hasStragglers && !run.options.clock.straggler.isTrace
    }

    /// Whether a twin can repeat the run's updates without staleness. Their order is only known if tau is recorded.
    var hasTwin: Bool {
        let knowsOrder = run.options.needsStaleness && (run.options.staleness != .off || run.workers == 1)
        return mayBeRepeated && knowsOrder && (algorithm as? any Twinned)?.hasTwin == true
    }

    /// Whether the algorithm does what `delayed-sgd` does with the same delays, apart from lost writes.
    var isPlainSGDWithDelays: Bool {
        let options = run.options
        let altersGradients = options.exchange.codec != nil || options.exchange.robustSetting != nil
        guard options.partition == nil, !altersGradients, options.faults.isNone else { return false }
        if run.workers == 1, algorithm is any PlainWhenAlone {
            // On sparse rows, an optimizer of `delayed-sgd` may skip the parameters that a minibatch does not touch.
            let maySkip = options.stepRule.needsOptimizer && run.capabilities.sparseRows != nil
            // It also spreads a penalty over the rows.
            let spreadsPenalty = run.steppedRows(spreadsPenalty: true)?.hasSparseGradients == false
            return mayBeRepeated && options.exchange.collective == nil && !maySkip && !spreadsPenalty
        }
        guard hasTwin else { return false }
        if run.workers > 1, (algorithm as? any SharingOneModel)?.asksForCopies == true { return false }
        // `delayed-sgd` has one optimizer state for all gradients.
        if run.optimizerStateSharing == .own { return false }
        guard let server = algorithm as? any TwinnedByRanks else { return true }
        return server.delayed.isConstant && server.appliesEachGradientUnchanged
    }

    /// The bytes per update of the lists (`AppliedOrder`) that tell twins which worker made each update. Four exist at
    /// once: those of the run and of a repeat, with room to grow, and two for one worker.
    var orderBytesPerUpdate: Int {
        // An entry has 2 bytes for the rank, and 4 for tau if the step size depends on it.
        let storesTau = (algorithm as? any TwinnedByRanks)?.delayed.isConstant == false
        let bytesPerEntry = storesTau ? 6 : 2
        return 5 * bytesPerEntry + 4
    }

    /// The bytes that a study's extra runs take in addition to those of one run: the finished run's model, and the
    /// further models and rows of the workers or runs that exist at once.
    var studyBytes: Int {
        let modelBytes = run.problem.parameterCount.multiplied(by: MemoryLayout<Float>.stride)
        let furtherBytes = (modelBytes + run.movedBytes).multiplied(by: max(1, run.workers - 1))
        return modelBytes + min(run.spareModelBytes, furtherBytes)
    }

    /// The rows that the run is to train on, unless it ends early.
    var plannedRows: Double {
        switch workers {
        case .inPlace:
            run.options.steps.map { Double($0) * Double(run.workers) * Double(run.options.rowsPerUpdate) }
                ?? Double(run.rowCount) * Double(run.options.epochs)
        case .ranks(let plan), .replay(let plan, _): Double(plan.steps.total) * plan.steps.rows
        }
    }

    /// Whether the run's length is or can be given in steps, and not only in whole epochs.
    var countsSteps: Bool { if case .ranks = workers { true } else { run.options.steps != nil } }
}

extension TrainingOptions {
    /// The same algorithm with the most promising private copies for the workers of `placement`.
    /// Nil unless these workers share one model, and could have copies of it.
    package func algorithmWithCopies(of problem: any MinibatchProblem, on placement: Placement) -> Algorithm? {
        let plan = try? RunParts.check(problem, workers: placement.workers.count, self)
        return plan.flatMap { $0.sharingOneModel?.withCopies(for: $0.run, on: placement) }
    }
}

extension RunPlan {
    /// The memory that a study may spend on extra models: the largest of 64 MiB, four models, and a float for each
    /// nonzero of the rows. That is of the order of what the training itself takes.
    var spareModelBytes: Int { max(64 << 20, 16 * problem.parameterCount, 4 * problem.summary.train.nonzeros) }
}
