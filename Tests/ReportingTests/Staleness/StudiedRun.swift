import Measurement

/// A run on idle cores that loses no writes, and whose loss falls from 2 to `loss`.
func studiedRun(_ algorithm: String, workers: Int, loss: Double = 1, error: Double? = nil) throws -> RunRecord {
    try knownRun {
        $0.settings.algorithm = algorithm
        $0.settings.workers = workers
        $0.settings.patience = nil
        $0.varied = nil
        $0.speedUp = nil
        $0.staleness.takesTurns = false
        $0.staleness.lostUpdateRate = nil
        $0.staleness.parts?.interruption.meanUpdates = 0
        $0.status = .completed
        $0.points[0].loss = 2
        $0.points[$0.keptPoint].loss = loss
        $0.gradientError = error.map { RunRecord.GradientError(value: $0, samples: 100) }
    }
}

/// A repeat with these final losses. Infinity stands for a divergence. By default, each run ends like the one before it.
func repeated(_ stale: Double, twin: Double, oneWorker: Double? = nil, baseline: Double? = nil) -> RunRecord.Repeat {
    let alone = oneWorker ?? twin
    return RunRecord.Repeat(
        stale: result(stale), twin: result(twin), oneWorker: result(alone), baseline: result(baseline ?? alone))
}

func result(_ loss: Double, rowsPerSecond: Double? = nil) -> RunRecord.Repeat.Result {
    .init(loss: loss, hasDiverged: loss.isInfinite, rowsPerSecond: rowsPerSecond)
}
