/// A least-squares fit of the latency and the transfer time to times that were measured for several message sizes.
package struct NetworkFit: Sendable, Equatable, Encodable {
    /// One measurement, which is modelled as `latencies` * t_latency + `megabytes` * t_transfer1MB.
    package struct Sample: Sendable {
        package let seconds: Double
        /// The coefficient of t_latency in the modelled time.
        package let latencies: Double
        /// Megabytes (of 10^6 bytes) that are transferred one after the other.
        package let megabytes: Double

        package init(seconds: Double, latencies: Double, megabytes: Double) {
            self.seconds = seconds
            self.latencies = latencies
            self.megabytes = megabytes
        }

        /// The sample for the measured time of a pattern. The pattern's closed form determines how often each constant
        /// counts. Nil if the closed form is not linear in the constants, as for some patterns with `.pipelined` ports.
        package init?(seconds: Double, pattern: Pattern, workers: Int, megabytes: Double, ports: PortSemantics) {
            func modelledSeconds(latency: Double, transfer: Double) -> Double? {
                let cost = try? NetworkCost(latencySeconds: latency, secondsPerMegabyte: transfer, ports: ports)
                guard let cost else { return nil }
                return pattern.closedForm(workers: workers, megabytes: megabytes, over: cost).seconds
            }
            // A linear form with one constant set to 1 and the other to 0 gives the coefficient of the first.
            guard let latencies = modelledSeconds(latency: 1, transfer: 0),
                let transfers = modelledSeconds(latency: 0, transfer: 1)
            else { return nil }
            // Checks at three ratios of the constants that the closed form is linear in them.
            for (latency, transfer) in [(1.0, 1.0), (1, 8), (8, 1)] {
                let linear = latency * latencies + transfer * transfers
                guard let actual = modelledSeconds(latency: latency, transfer: transfer),
                    abs(actual - linear) <= 1e-9 * linear
                else { return nil }
            }
            self.init(seconds: seconds, latencies: latencies, megabytes: transfers)
        }
    }

    package let latencySeconds: Double
    package let secondsPerMegabyte: Double
    /// The root mean square of the relative errors; 0.03 means 3 percent.
    package let relativeResidual: Double

    /// Minimises the squared relative errors, so that small sizes count as much as large ones.
    ///
    /// nil if fewer than two samples have a positive time, or if the samples cannot separate the two constants.
    package init?(_ samples: [Sample]) {
        // Divided by its time, each sample gives the equation row.latency * latency + row.transfer * transfer = 1.
        let rows = samples.filter { $0.seconds > 0 }.map {
            (latency: $0.latencies / $0.seconds, transfer: $0.megabytes / $0.seconds)
        }
        guard rows.count >= 2 else { return nil }
        func sum(_ term: ((latency: Double, transfer: Double)) -> Double) -> Double { rows.reduce(0) { $0 + term($1) } }
        // Solves the 2 x 2 normal equations by Cramer's rule. a stands for the latency, and b for the transfer.
        let aa = sum { $0.latency * $0.latency }
        let ab = sum { $0.latency * $0.transfer }
        let bb = sum { $0.transfer * $0.transfer }
        let a = sum { $0.latency }
        let b = sum { $0.transfer }
        let determinant = aa * bb - ab * ab
        // The determinant is 0, up to rounding, if all samples have the same ratio of latencies to megabytes.
        guard determinant > 1e-12 * aa * bb else { return nil }
        let latency = (a * bb - b * ab) / determinant
        let transfer = (b * aa - a * ab) / determinant
        latencySeconds = latency
        secondsPerMegabyte = transfer
        let squares = sum { row in
            let error = row.latency * latency + row.transfer * transfer - 1
            return error * error
        }
        relativeResidual = (squares / Double(rows.count)).squareRoot()
    }
}
