import Testing

/// A figure of the book, with its messages as calculated by hand from the switch model.
struct BookTimeline: Sendable, CustomTestStringConvertible {
    /// Messages that all last from `start` to `end`. `receivers` has the receiver for each sender, because a rank sends
    /// one message at a time.
    struct Messages: Sendable {
        let start: Double
        let end: Double
        let receivers: [Int: Int]

        init(_ start: Double, _ end: Double, _ receivers: [Int: Int]) {
            self.start = start
            self.end = end
            self.receivers = receivers
        }
    }

    let name: String
    /// The unit of all other times, in seconds.
    var unit = 1.0
    let latency: Double
    var begin = 0.0
    /// The end of the time axis, which the two figures of a comparison share.
    let end: Double
    let rows: [Messages]

    var messages: [(from: Int, to: Int, start: Double, end: Double)] {
        rows.flatMap { row in row.receivers.map { ($0.key, $0.value, row.start, row.end) } }
    }
    var testDescription: String { name }

    private static let next = [0: 1, 1: 2, 2: 0]
    private static let before = [0: 2, 1: 0, 2: 1]
    private static let following = [0: 1, 1: 2, 2: 3, 3: 0]

    /// Four rounds among three ranks, in which each message is a third of the vector and takes `seconds`.
    private static func rounds(
        _ name: String, latency: Double, seconds: Double, end: Double, _ receivers: [[Int: Int]]
    ) -> BookTimeline {
        BookTimeline(
            name: name, latency: latency, end: end,
            rows: receivers.enumerated().map { Messages(Double($0) * seconds, Double($0 + 1) * seconds, $1) })
    }

    /// If there is a separate server, it is rank 3.
    static let all = [
        BookTimeline(
            name: "figure-1-3", latency: 1.5, begin: 5, end: 19,
            // Machine 3 must wait, because machine 2 is sending to machine 1.
            rows: [Messages(5, 11.5, [1: 2]), Messages(6, 12.5, [2: 1]), Messages(12.5, 19, [3: 1])]),
        BookTimeline(
            name: "figure-1-4", latency: 1.5, begin: 5, end: 19,
            rows: [Messages(5, 9, [1: 2]), Messages(6, 10, [2: 1]), Messages(10, 14, [3: 1])]),
        BookTimeline(
            name: "figure-1-6", latency: 1, end: 24,
            // The server receives one vector after the other, and then sends the sum to each worker.
            rows: [
                Messages(0, 4, [0: 3]), Messages(4, 8, [1: 3]), Messages(8, 12, [2: 3]),
                Messages(12, 16, [3: 0]), Messages(16, 20, [3: 1]), Messages(20, 24, [3: 2]),
            ]),
        rounds("figure-1-7", latency: 1, seconds: 2, end: 24, [next, next, next, next]),
        BookTimeline(
            // Encoded, 1000 floats have 1028 bytes with headers. A message takes 50 + 82.24 us. Encoding or decoding
            // takes 40 us.
            name: "figure-3-2", unit: 1e-6, latency: 50, end: 1400,
            rows: [
                // The gradients are computed by 200, and the first chunk is encoded by 240. The others are encoded
                // while it is sent.
                Messages(240, 372.24, [0: 1, 1: 0, 2: 3, 3: 2]),
                Messages(372.24, 504.48, [0: 2, 1: 3, 2: 0, 3: 1]),
                Messages(504.48, 636.72, [0: 3, 1: 2, 2: 1, 3: 0]),
                // From 504.48 on, a server encodes its own chunk, decodes all four and encodes their mean. This takes
                // six times 40.
                Messages(744.48, 876.72, following),
                Messages(876.72, 1008.96, [0: 2, 1: 3, 2: 0, 3: 1]),
                // The last message is decoded by 1181.2.
                Messages(1008.96, 1141.2, [0: 3, 1: 0, 2: 1, 3: 2]),
            ]),
        BookTimeline(
            name: "figure-3-3", unit: 1e-6, latency: 50, end: 1400,
            rows: [
                // Between two of these messages, a rank decodes the sum, adds its own gradient and encodes the result.
                Messages(240, 372.24, following), Messages(452.24, 584.48, following),
                Messages(664.48, 796.72, following), Messages(876.72, 1008.96, following),
                // From here on, each rank decodes the complete sum, and passes the message on unchanged.
                Messages(1048.96, 1181.2, following), Messages(1221.2, 1353.44, following),
            ]),
        // Each worker sends a chunk to both other servers, and then the sum of its own chunk to both.
        rounds("figure-3-4", latency: 1, seconds: 3, end: 12, [next, before, next, before]),
        rounds("figure-3-5", latency: 1, seconds: 2, end: 12, [next, before, next, before]),
        BookTimeline(
            name: "figure-4-1", latency: 1, end: 36,
            // All workers have computed by 8. They wait for the server, and the server waits for all of them.
            rows: [
                Messages(8, 10, [0: 3]), Messages(10, 12, [1: 3]), Messages(12, 14, [2: 3]),
                Messages(14, 16, [3: 0]), Messages(16, 18, [3: 1]), Messages(18, 20, [3: 2]),
                // Worker 0 has its model at 16 and its gradient at 24. Each of the others is 2 later than the one
                // before.
                Messages(24, 26, [0: 3]), Messages(26, 28, [1: 3]), Messages(28, 30, [2: 3]),
                Messages(30, 32, [3: 0]), Messages(32, 34, [3: 1]), Messages(34, 36, [3: 2]),
            ]),
        BookTimeline(
            name: "figure-4-2", latency: 1, end: 36,
            rows: [
                Messages(0, 2, [3: 0]), Messages(2, 4, [3: 1]), Messages(4, 6, [3: 2]),
                // Worker 0 pushes from 10 to 12, and then pulls the model that it has just changed. Each of the others
                // does so 2 later than the one before.
                Messages(10, 12, [0: 3]), Messages(12, 14, [3: 0, 1: 3]), Messages(14, 16, [3: 1, 2: 3]),
                // Worker 2 reads its second model at 16, so its update misses what the others push until 26.
                Messages(16, 18, [3: 2]), Messages(22, 24, [0: 3]), Messages(24, 26, [1: 3]), Messages(26, 28, [2: 3]),
            ]),
        rounds("figure-5-2", latency: 0.5, seconds: 1.5, end: 7, [next, next, next, next]),
        BookTimeline(
            name: "figure-5-3", latency: 0.5, end: 7,
            // Each rank sends its whole vector to the next rank, and then to the one before.
            rows: [Messages(0, 3.5, next), Messages(3.5, 7, before)]),
    ]
}
