import Datasets
import Kernels
import Objectives
import Platform

@testable import Training

/// Trains N workers for some epochs. They take turns after each row. Returns the model and the trainer.
func takingTurns(
    _ problem: any InPlaceProblem, workers: Int, _ settings: String, epochs: Int = 2, batchSize: Int = 1,
    order: RowOrder = .shuffled,
    stepSize: StepSize = StepSize(nil, decay: 0.3)
) throws -> (loss: Double, model: [Float], trainer: RowStepTrainer) {
    var options = TrainingOptions(Algorithm(Hogwild.self, settings: settings))
    options.order = order
    options.stepSize = stepSize
    options.batchSize = batchSize
    let runner = try trainingRun(problem, workers: workers, options).runner as! InPlaceRunner
    let trainer = runner.trainer as! RowStepTrainer
    for epoch in 0..<epochs {
        _ = try trainer.prepare(epoch: epoch, stepSize: runner.run.stepSize.during(epoch: epoch))
        let step = (trainer.stepSizeOverride?.size ?? runner.run.stepSize).during(epoch: epoch)
        for worker in trainer.workers { worker.copy?.begin(stepSize: worker.stepSizePerRow(step)) }
        for block in 0..<trainer.workers.map(\.schedule.blockCount).max()! {
            for worker in trainer.workers where block < worker.schedule.blockCount {
                trainer.train(worker, blocks: block..<block + 1, stepSize: step)
            }
        }
        for worker in trainer.workers { worker.copy?.finish(updates: worker.updates) }
        _ = trainer.copies?.settle(team: runner.run.team)
    }
    let figures = try runner.figures(.training, ofKept: false)
    return (figures.train!.loss, runner.run.model.values, trainer)
}
