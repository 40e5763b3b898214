// Repeats a run with smaller step sizes if the pilot's has failed. Any one thread may use this code.

package import Measurement
internal import Messaging
package import Platform
package import Training

extension PreparedRun {
    /// Executes the run. `progress` is called from time to time. If the search for the step size was stopped, the run
    /// counts as interrupted.
    ///
    /// The threads of `team` evaluate the model. For algorithms in shared memory, these threads are also the workers.
    /// Algorithms that exchange messages get threads of their own. Under the virtual clock one thread runs all ranks.
    package func make(
        team: WorkerTeam, stop: StopRequest, probesLoad: Bool = false, checkpoint: ((RunRecord) -> Void)? = nil,
        progress: (TrainingProgress) -> Void = { _ in }
    ) throws -> TrainingResult {
        var result = try makeOnce(team: team, stop: stop, probesLoad: probesLoad, checkpoint, progress)
        guard !retries.isEmpty, var lossToBeat = try lossOfFailure(result, team: team) else { return result }
        // The trials have misled, so whole runs decide. They go on while a smaller step size is better.
        for retry in retries where !stop.isRequested {
            let other = try retry.makeOnce(team: team, stop: stop, probesLoad: probesLoad, checkpoint, progress)
            let failure = try lossOfFailure(other, team: team)
            // A host program has seen the last run, and so must get that one, even if it is worse.
            if failure == nil && (callsHost || other.record.status != .completed) { return other }
            let loss = try failure ?? self.loss(of: other.parameters, team: team)
            if loss < lossToBeat || lossToBeat.isInfinite || callsHost {
                result = other
                lossToBeat = loss
            } else if try lossOfFailure(result, team: team) == nil {
                break
            }
        }
        return result
    }

    /// The same run with smaller and smaller step sizes than the pilot's, for the case that it fails. There is no retry
    /// with MPI, because other processes may have freed their rows.
    private var retries: [PreparedRun] {
        guard pilot != nil, options.clock.processes == nil else { return [] }
        let chosen = options.stepSize.start ?? needs.stepSize
        let sizes = [chosen / 4, chosen / 16, chosen / 256, firstStepSize(piloted: nil) ?? needs.stepSize]
        return Set(sizes.map(StepSize.rounded)).filter { $0 < chosen }.sorted(by: >).map { size in
            var run = starting(at: size)
            run.pilot?.wasDiscarded = true
            return run
        }
    }

    /// The training loss of a run that has failed; infinite if it has blown up, and nil if it has not failed.
    ///
    /// A run has also failed if it gains less than half as much as the pilot's best trial. For example, a step size that
    /// suits a short trial can switch off the units of a neural network later on.
    private func lossOfFailure(_ result: TrainingResult, team: WorkerTeam) throws -> Double? {
        if try hasBlownUp(result, team: team) { return .infinity }
        let isLikeTrials = pilotStepFactor == nil && options.faults.isNone
        let record = result.record
        guard isLikeTrials, record.status == .completed, let constant = record.constantLoss,
            let promised = pilot?.trials.compactMap(\.heldOutLoss).min(), promised < 0.8 * constant
        else { return nil }
        let halfway = (constant + promised) / 2
        guard record.points[record.keptPoint].loss > halfway else { return nil }
        let loss = try self.loss(of: result.parameters, team: team)
        return loss > halfway ? loss : nil
    }

    /// Whether the run diverged, or ended with both a higher test loss and a higher training loss than at its start.
    /// With a decaying step size, a model can blow up and yet stay finite.
    private func hasBlownUp(_ result: TrainingResult, team: WorkerTeam) throws -> Bool {
        let record = result.record
        if record.status == .diverged { return true }
        guard record.status == .completed, record.points[record.keptPoint].loss > record.points[0].loss else {
            return false
        }
        // A saved model may be at the optimum already, and then the noise of the steps raises its loss a little.
        let toleratedRise: Double = pilotStepFactor == nil ? 1 : 1.1
        return try loss(of: result.parameters, team: team) > loss(team: team) * toleratedRise
    }
}
