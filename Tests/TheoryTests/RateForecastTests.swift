import Measurement
import Platform
import RateFixtures
import Testing
import Theory
import Training

/// The theorems applied to the settings of a run.
@Suite struct RateForecastTests {
    /// A survey of 256 rows with sigma 3.
    private func survey() throws -> ProblemSurvey {
        try ProblemSurvey(
            SampledQuadratic(elements: 4, sigma: 3, gap: 0.5, rowCount: 256, seed: 1),
            team: WorkerTeam(placement: .unpinned(workers: 1)))
    }

    @Test func `sigma is that of a batch, and iterations and times are those of the rows that an iteration takes`()
        throws
    {
        let survey = try survey()
        // 5 epochs of 256 rows, in batches of 4 rows that take 0.5 s. `sgd` and `gd` ignore the batch size. The time of
        // algorithms that send messages is unknown without a modelled network.
        for (name, noise, workers, rows, iterations, seconds) in [
            ("gradient-aggregation", 1.5, 8, 32.0, 40.0, nil), ("minibatch-sgd", 1.5, 1, 4, 320, nil),
            ("sgd", 3, 1, 1, 1_280, 0.125), ("gd", 3, 1, 256, 5, 32),
        ] as [(String, Double, Int, Double, Double, Double?)] {
            var options = TrainingOptions(try Algorithm(parsing: name))
            options.epochs = 5
            options.batchSize = 4
            options.clock.computeSeconds = 0.5
            let found = try survey.forecast(options, workers: 8)
            #expect(abs(found.constants.noise / noise - 1) < 1e-4, "\(name)")
            #expect(found.constants.workers == workers, "\(name)")
            #expect(found.rowsPerIteration == rows && found.iterations == iterations, "\(name)")
            #expect(found.secondsPerIteration == seconds && found.meanDelay == nil, "\(name)")
        }
    }

    @Test func `models that are averaged in every H-th step have rho = 1 - 1/H`() throws {
        let survey = try survey()
        for (name, rho) in [("local-sgd:period=4", 0.75), ("local-sgd:period=1", 0), ("local-sgd:period=10", 0.9)] {
            let found = try survey.forecast(TrainingOptions(Algorithm(parsing: name)), workers: 5)
            #expect(abs(found.constants.rho - rho) < 1e-12, "\(name)")
        }
    }

    @Test func `the mean delay of N workers is N - 1, and shortens the largest to their geometric mean`() throws {
        let survey = try survey()
        func forecast(_ name: String) throws -> RateForecast {
            try survey.forecast(TrainingOptions(Algorithm(parsing: name)), workers: 5)
        }
        // Gradients that are 17 updates old are dropped.
        let uneven = try forecast("ringmaster-asgd:bound=17")
        #expect(uneven.meanDelay == 4 && uneven.constants.delay == 16 && uneven.constants.workers == 1)
        let shortened = try #require(uneven.byMeanDelay)
        // The effective delay is sqrt(4 * 16) = 8.
        #expect(shortened.constants.delay == 8 && shortened.byMeanDelay == nil)
        // Each of the two steps is 1 / (2 L (tau + 1) + sigma sqrt(T L)).
        let (l, difference) = (
            uneven.constants.lipschitz, 1 / uneven.stepSize(.corrected) - 1 / shortened.stepSize(.corrected)
        )
        #expect(abs(difference / (2 * l * 8) - 1) < 1e-9)

        // Equally fast workers have no delay above the mean.
        let even = try forecast("asgd")
        #expect(even.meanDelay == 4 && even.constants.delay == 4 && even.byMeanDelay == nil)
        // `delayed-sgd` runs on one worker with prescribed delays, so the mean delay does not follow from N.
        let serial = try forecast("delayed-sgd:law=constant:6")
        #expect(serial.meanDelay == nil && serial.constants.delay == 6 && serial.byMeanDelay == nil)
    }
}
