import Kernels
import Messaging
import Platform
import SwitchModel
import Testing

/// The guarantees of windows on every clock: updates are whole, none is lost, and all are counted. Also compares their
/// times with the switch model.
@Suite struct WindowConcurrencyTests {
    static let cost = try! NetworkCost(latencySeconds: 1.5e-4, secondsPerMegabyte: 5e-3)
    static let clocks: [FabricClock] = [.native, .wall(cost), .virtual(cost)]

    @Test(arguments: clocks) func `a pull sees only whole updates, and none is lost`(clock: FabricClock)
        throws
    {
        let workers = 5
        let each = 30
        let count = 300
        let fabric = try Fabric(count: workers + 1, clock: clock)
        let x = try fabric.openWindow(.parameters, on: workers, count: count)
        let torn = try fabric.run { communicator -> Int in
            if communicator.rank == workers { return 0 }
            let window = communicator.window(.parameters, on: workers)
            let (own, ones) = try (Vector(count: count), Vector(count: count))
            ones.fill(with: 1)
            var torn = 0
            for _ in 0..<each {
                let read = try window.pull(into: own)
                if (0..<count).contains(where: { own[$0] != Float(read) }) { torn += 1 }
                let before = try window.push(ones) { x, g in x.add(times: g) }
                if before < read { torn += 1 }
            }
            return torn
        }
        #expect(torn.allSatisfy { $0 == 0 })
        #expect(x[0] == Float(workers * each) && x[count - 1] == x[0])
        let state = fabric.state(of: .parameters, on: workers)
        #expect(state.version == UInt64(workers * each))
        #expect((0..<workers).allSatisfy { state.updates(by: $0) == UInt64(each) } && state.updates(by: workers) == 0)
    }

    @Test(arguments: clocks) func `a single worker sees its own updates and is never stale`(clock: FabricClock) throws {
        let fabric = try Fabric(count: 2, clock: clock)
        try fabric.openWindow(.parameters, on: 1, count: 10)
        try fabric.run { communicator in
            guard communicator.rank == 0 else { return }
            let window = communicator.window(.parameters, on: 1)
            let own = try Vector(count: 10)
            for t in 0..<20 {
                let read = try window.pull(into: own)
                let version = try window.push(byteCount: 4) { x in x[3] += 1 }
                #expect(read == UInt64(t) && version == read && own[3] == Float(t))
            }
        }
    }

    @Test(arguments: clocks) func `a pull can read a chunk or single coordinates`(clock: FabricClock) throws {
        let fabric = try Fabric(count: 2, clock: clock)
        let x = try fabric.openWindow(.parameters, on: 1, count: 10)
        for i in 0..<10 { x[i] = Float(i) }
        let found = try fabric.run { communicator -> ([Float], [Float], Double) in
            guard communicator.rank == 0 else { return ([], [], 0) }
            let window = communicator.window(.parameters, on: 1)
            let own = try Vector(count: 10)
            own.fill(with: -1)
            try window.pull(into: own, chunk: own.chunk(1, of: 3))
            var values: [Float] = [0, 0, 0]
            try window.pull(coordinates: [7, 0, 9], into: &values)
            return ((0..<10).map { own[$0] }, values, communicator.now)
        }
        #expect(found[0].0 == [-1, -1, -1, 3, 4, 5, -1, -1, -1, -1])
        #expect(found[0].1 == [7, 0, 9])
        if case .virtual = clock { #expect(found[0].2 == 2 * Self.cost.messageSeconds(megabytes: 12e-6)) }
    }

    @Test func `a pull reads when its transfer starts, and a push applies when its transfer ends`() throws {
        // A message of a megabyte takes 6.5 seconds: 1.5 of latency, and 5 per MB. Rank 3 owns the window.
        let cost = try NetworkCost(latencySeconds: 1.5, secondsPerMegabyte: 5)
        let fabric = try Fabric(count: 4, clock: .virtual(cost))
        try fabric.openWindow(.parameters, on: 3, count: 250_000)
        let found = try fabric.run { communicator -> (version: UInt64, seconds: Double) in
            let window = communicator.window(.parameters, on: 3)
            let own = try Vector(count: 250_000)
            switch communicator.rank {
            case 0: return (try window.push(own) { x, g in x.add(times: g) }, communicator.now)
            case 1: return (try window.pull(into: own), communicator.now)
            case 2:
                // Requested at 6, while the owner's send port is busy until 6.5. By then the push has been applied.
                try communicator.compute(seconds: 6) {}
                return (try window.pull(into: own), communicator.now)
            default: return (0, 0)
            }
        }
        #expect(found[0] == (0, 6.5) && found[1] == (0, 6.5) && found[2] == (1, 13))
    }

    /// The pattern of section 4.1, for the switch model.
    private struct Asynchronous: RankPrograms {
        let workers: Int
        let rounds: Int
        let seconds: [Double]
        var rankCount: Int { workers + 1 }

        func operation(of rank: Int, at step: Int) -> RankOperation? {
            if rank == workers || step >= 3 * rounds { return nil }
            switch step % 3 {
            case 0: return .pull(from: workers, megabytes: 4e-3)
            case 1: return .compute(seconds: seconds[rank])
            default: return .push(to: workers, megabytes: 4e-3)
            }
        }
    }

    @Test(arguments: [PortSemantics.occupied, .pipelined])
    func `the time of asynchronous workers matches the switch model`(
        ports: PortSemantics
    ) throws {
        let cost = try NetworkCost(latencySeconds: 1e-4, secondsPerMegabyte: 0.1, ports: ports)
        let seconds = [1e-3, 1.7e-3, 0.4e-3, 2.9e-3, 1e-3]
        let programs = Asynchronous(workers: 5, rounds: 12, seconds: seconds)
        let fabric = try Fabric(count: 6, clock: .virtual(cost))
        try fabric.openWindow(.parameters, on: 5, count: 1_000)
        let ends = try fabric.run { communicator -> Double in
            guard communicator.rank < 5 else { return 0 }
            let window = communicator.window(.parameters, on: 5)
            let own = try Vector(count: 1_000)
            for _ in 0..<12 {
                try window.pull(into: own)
                try communicator.compute(seconds: seconds[communicator.rank]) {}
                try window.push(own) { _, _ in }
            }
            return communicator.now
        }
        #expect(ends.max()! == Timeline(running: programs, cost: cost).lastEnd)
    }

    @Test func `with an idle server, equal workers have a staleness of N - 1`() throws {
        let workers = 4
        let fabric = try Fabric(count: workers + 1, clock: .virtual(Self.cost))
        try fabric.openWindow(.parameters, on: workers, count: 4)
        let staleness = try fabric.run { communicator -> [UInt64] in
            guard communicator.rank < workers else { return [] }
            let window = communicator.window(.parameters, on: workers)
            let own = try Vector(count: 4)
            return try (0..<10).map { _ in
                let read = try window.pull(into: own)
                try communicator.compute(seconds: 1) {}
                return try window.push(own) { _, _ in } - read
            }
        }
        #expect(staleness.dropLast().allSatisfy { $0.dropFirst().allSatisfy { $0 == UInt64(workers - 1) } })
    }

    @Test(arguments: clocks) func `a condition still holds when the window is read`(clock: FabricClock) throws {
        // Two ranks read while two others write. One reader may have to wait while the other occupies the port,
        // and more updates arrive meanwhile.
        let fabric = try Fabric(count: 5, clock: clock)
        try fabric.openWindow(.parameters, on: 4, count: 100)
        let found = try fabric.run { communicator -> [UInt64] in
            let window = communicator.window(.parameters, on: 4)
            switch communicator.rank {
            case 0, 1:
                let own = try Vector(count: 100)
                return try (0..<10).map { _ in
                    let read = try window.pull(into: own) { $0.version.isMultiple(of: 4) }
                    #expect(own[0] == Float(read))
                    return read
                }
            case 2, 3:
                for _ in 0..<40 { try window.push(byteCount: 4) { x in x[0] += 1 } }
                return []
            default: return []
            }
        }
        #expect(found.joined().allSatisfy { $0.isMultiple(of: 4) } && found.joined().count == 20)
    }

    @Test(arguments: clocks) func `a condition delays workers that are too far ahead`(clock: FabricClock) throws {
        let (workers, bound) = (4, UInt64(2))
        let fabric = try Fabric(count: workers + 1, clock: clock, straggler: .constant(rank: 0, factor: 5))
        try fabric.openWindow(.parameters, on: workers, count: 4)
        let ahead = try fabric.run { communicator -> UInt64 in
            guard communicator.rank < workers else { return 0 }
            let window = communicator.window(.parameters, on: workers)
            let own = try Vector(count: 4)
            var ahead: UInt64 = 0
            for t in 0..<UInt64(15) {
                var fewest: UInt64 = 0
                try window.pull(into: own) { state in
                    fewest = state.fewestUpdates(by: 0..<workers)
                    for first in 0..<workers {
                        let going = (first..<workers).filter { !state.hasEnded($0) }.map(state.updates)
                        #expect(state.fewestUpdates(by: first..<workers) == going.min() ?? .max)
                    }
                    return t <= fewest + bound
                }
                ahead = max(ahead, t - min(t, fewest))
                try communicator.compute(seconds: 2e-4) {}
                try window.push(byteCount: 4) { _ in }
            }
            return ahead
        }
        #expect(ahead.max()! <= bound)
        if case .virtual = clock { #expect(ahead == [0, bound, bound, bound, 0]) }
        #expect(fabric.state(of: .parameters, on: workers).version == UInt64(15 * workers))
    }

    @Test(arguments: clocks)
    func `a wait for a condition fails if a rank fails or if no rank can fulfil it any more`(
        clock: FabricClock
    ) throws {
        struct Broken: Error {}
        func run(_ body: @Sendable (Communicator) throws -> Void) throws {
            let fabric = try Fabric(count: 3, clock: clock)
            try fabric.openWindow(.parameters, on: 2, count: 4)
            _ = try fabric.run(body)
        }
        #expect(throws: Broken.self) {
            try run { communicator in
                if communicator.rank == 1 {
                    try communicator.window(.parameters, on: 2).push(byteCount: 4) { _ in }
                    throw Broken()
                }
                if communicator.rank == 0 {
                    try communicator.window(.parameters, on: 2).pull(into: Vector(count: 4)) { $0.version > 5 }
                }
            }
        }
        let error = #expect(throws: FabricError.self) {
            try run { communicator in
                if communicator.rank > 0 { return }
                try communicator.window(.parameters, on: 2).pull(into: Vector(count: 4)) { $0.version > 0 }
            }
        }
        #expect(error?.description == "deadlock: rank 0 waits for a window to change")
    }

    @Test(arguments: clocks)
    func `a rank that waits for others continues when they have ended, and learns their stop requests`(
        clock: FabricClock
    )
        throws
    {
        let workers = 5
        let fabric = try Fabric(count: workers + 1, clock: clock)
        try fabric.openWindow(.parameters, on: workers, count: 4)
        let found = try fabric.run { communicator -> (updates: Int, end: UInt64) in
            guard communicator.rank < workers else { return (0, 0) }
            let window = communicator.window(.parameters, on: workers)
            let own = try Vector(count: 4)
            // Rank r makes r updates. Before each, it waits until the other running ranks have made as many.
            for t in 0..<UInt64(communicator.rank) {
                try window.pull(into: own) { t <= $0.fewestUpdates(by: 0..<workers) }
                try communicator.compute(seconds: 1e-4) {}
                try window.push(byteCount: 4) { _ in }
            }
            if communicator.rank == workers - 1 {
                // Waits for all other ranks, which end one after the other.
                try window.pull(into: own) { state in (0..<workers - 1).allSatisfy(state.hasEnded) }
            } else {
                // This comes after the rank's last message, so only ranks that wait for its end can learn it.
                communicator.end(before: communicator.rank == 0 ? .max - 1 : UInt64(96 + communicator.rank))
            }
            return (communicator.rank, communicator.endsBefore)
        }
        let state = fabric.state(of: .parameters, on: workers)
        #expect(state.version == 10 && (0..<workers).allSatisfy { state.updates(by: $0) == UInt64($0) })
        #expect(found[workers - 1].end == 97)
    }

    @Test(arguments: clocks) func `the end of a rank is enough to wake the ranks that wait for it at any window`(
        clock: FabricClock
    ) throws {
        let count = 5
        let fabric = try Fabric(count: count, clock: clock)
        for owner in 0..<2 { try fabric.openWindow(.parameters, on: owner, count: 4) }
        let seconds = try fabric.run { communicator -> Double in
            let rank = communicator.rank
            if rank == count - 1 { try communicator.compute(seconds: 1e-3) {} }
            // No rank changes a window. Ranks 1 to 3 wait for the ends of all higher ranks, one after the other. Rank 0
            // waits for rank 1 all the time, at the window that rank 2 uses, too.
            let window = communicator.window(.parameters, on: rank % 2)
            let own = try Vector(count: 4)
            let awaited = rank == 0 ? [1] : Array((rank + 1..<count).reversed())
            for other in awaited { try window.pull(into: own) { $0.hasEnded(other) } }
            return communicator.now
        }
        if case .virtual = clock {
            #expect(seconds[count - 1] == 1e-3 && zip(seconds, seconds.dropFirst()).allSatisfy { $0 >= $1 })
        }
    }

    @Test(arguments: clocks) func `a rank knows the version after each of its posted pushes, until the window closes`(
        clock: FabricClock
    ) throws {
        let fabric = try Fabric(count: 2, clock: clock)
        let x = try fabric.openWindow(.parameters, on: 1, count: 4, lastVersion: 3)
        let found = try fabric.run { communicator -> [UInt64] in
            guard communicator.rank == 0 else { return [] }
            let window = communicator.window(.parameters, on: 1)
            let own = try Vector(count: 4)
            var versions: [UInt64] = []
            for _ in 0..<5 {
                try communicator.post([window]) { _, x, arrival in x[0] = 10 * x[0] + Float(arrival.version + 1) }
                try communicator.awaitPosted(atMost: 0)
                // On the wall clock any rank's thread may merge a push, so a rank learns the version from its next pull.
                if case .wall = clock { try window.pull(into: own) }
                versions.append(communicator.newestVersion)
            }
            return versions
        }
        #expect(found[0] == [1, 2, 3, 3, 3] && x[0] == 123)
    }

    @Test(arguments: [FabricClock.wall(cost), .virtual(cost)])
    func `an average sees a posted push that arrived before it`(clock: FabricClock) throws {
        let fabric = try Fabric(count: 2, clock: clock)
        let own = try fabric.openWindow(.parameters, on: 0, count: 4)
        try fabric.openWindow(.parameters, on: 1, count: 4)
        _ = try fabric.run { communicator in
            guard communicator.rank == 0 else { return }
            let window = communicator.window(.parameters, on: 1)
            try communicator.post([window]) { _, x, _ in x[0] = 8 }
            _ = try window.average(with: communicator.window(.parameters, on: 0))
            try communicator.awaitPosted(atMost: 0)
        }
        #expect(own[0] == 4)
    }

    @Test(arguments: clocks) func `the newest version that a rank knows counts updates of counted windows alone`(
        clock: FabricClock
    ) throws {
        let fabric = try Fabric(count: 3, clock: clock)
        let uncounted = WindowName("uncounted")
        try fabric.openWindow(.parameters, on: 2, count: 4)
        try fabric.openWindow(uncounted, on: 2, count: 4, isCounted: false)
        let found = try fabric.run { communicator -> [UInt64] in
            let window = communicator.window(.parameters, on: 2)
            let own = try Vector(count: 4)
            switch communicator.rank {
            case 0:
                var versions = [communicator.newestVersion]
                for _ in 0..<3 { try communicator.window(uncounted, on: 2).push(byteCount: 4) { _ in } }
                versions.append(communicator.newestVersion)
                _ = try window.post(byteCount: 4) { _, _ in false }
                versions.append(communicator.newestVersion)
                try window.push(byteCount: 4) { _ in }
                return versions + [communicator.newestVersion]
            case 1:
                try window.pull(into: own) { $0.version > 0 }
                return [communicator.newestVersion]
            default: return []
            }
        }
        #expect(found == [[0, 0, 0, 1], [1], []])
    }

    @Test(arguments: clocks) func `an posted vector gets the current version, and is an update only if it is accepted`(
        clock: FabricClock
    ) throws {
        let (workers, each) = (4, 12)
        let fabric = try Fabric(count: workers + 1, clock: clock)
        let x = try fabric.openWindow(.parameters, on: workers, count: 8, serverState: 3)
        // Every third post makes an update. All workers that post share the owner's `serverState`.
        let found = try fabric.run { communicator -> [(t: UInt64, isUpdate: Bool)] in
            guard communicator.rank < workers else { return [] }
            let window = communicator.window(.parameters, on: workers)
            let own = try Vector(count: 8)
            own.fill(with: 1)
            return try (0..<each).map { _ in
                let posted = try window.post(own) { x, g, t in
                    window.serverState[2] += 1
                    if x[0] != 3 * Float(t) { x[7] = -1_000 }
                    if window.serverState[2] < 3 { return false }
                    window.serverState[2] = 0
                    x.add(3, times: g)
                    return true
                }
                let pushed = try window.push(own) { x, g, t in
                    if x[0] != 3 * Float(t) { x[7] = -1_000 }
                    x.add(3, times: g)
                }
                #expect(pushed >= (posted.isUpdate ? posted.t + 1 : posted.t))
                return posted
            }
        }
        let state = fabric.state(of: .parameters, on: workers)
        let taken = found.joined().filter(\.isUpdate)
        #expect(taken.count == workers * each / 3 && Set(taken.map(\.t)).count == taken.count)
        #expect(state.version == UInt64(workers * each + taken.count))
        #expect((0..<8).allSatisfy { x[$0] == 3 * Float(state.version) })
        #expect(
            (0..<workers).allSatisfy { rank in
                state.updates(by: rank) == UInt64(each + found[rank].count { $0.isUpdate })
            })
    }

    @Test(arguments: clocks) func `averaging in pairs keeps the sum, and both windows get the mean`(clock: FabricClock)
        throws
    {
        let count = 6
        let fabric = try Fabric(count: count, clock: clock)
        let vectors = try (0..<count).map { rank in
            let x = try fabric.openWindow(.parameters, on: rank, count: 50)
            x.fill(with: Float(rank))
            return x
        }
        let times = try fabric.run { communicator -> Double in
            let own = communicator.window(.parameters, on: communicator.rank)
            var stream = RandomStream(seed: 5, rank: UInt32(communicator.rank), step: 0)
            for _ in 0..<25 {
                let peer = (communicator.rank + 1 + Int(stream.next() % UInt64(count - 1))) % count
                try communicator.window(.parameters, on: peer).average(with: own)
            }
            return communicator.now
        }
        #expect(abs(vectors.reduce(0) { $0 + $1[49] } - 15) < 1e-4)
        #expect(vectors.allSatisfy { x in (0..<50).allSatisfy { x[$0] == x[0] } })
        #expect(vectors.allSatisfy { abs($0[0] - 2.5) < 1 })
        let versions = (0..<count).map { fabric.state(of: .parameters, on: $0).version }
        #expect(versions.reduce(0, +) == UInt64(2 * 25 * count))
        if case .virtual = clock {
            #expect(times.allSatisfy { $0 > 25 * Self.cost.messageSeconds(megabytes: 2e-4) * 0.999 })
        }
    }

    @Test func `an average of two windows takes one transfer, in both directions at once`() throws {
        let fabric = try Fabric(count: 2, clock: .virtual(Self.cost))
        let x = try (0..<2).map { try fabric.openWindow(.parameters, on: $0, count: 250) }
        x[1].fill(with: 3)
        let times = try fabric.run { communicator -> Double in
            if communicator.rank == 1 { return communicator.now }
            let own = communicator.window(.parameters, on: 0)
            try communicator.window(.parameters, on: 1).average(with: own)
            return communicator.now
        }
        #expect(times == [Self.cost.messageSeconds(megabytes: 1e-3), 0])
        #expect(x[0][249] == 1.5 && x[1][0] == 1.5)
    }

    @Test func `an average ends when the later of its two messages has arrived`() throws {
        for order in [(busy: 1, idle: 2), (busy: 2, idle: 1)] {
            let fabric = try Fabric(count: 4, clock: .virtual(Self.cost))
            for rank in 0..<4 { try fabric.openWindow(.parameters, on: rank, count: 250) }
            let message = Self.cost.messageSeconds(megabytes: 1e-3)
            let times = try fabric.run { communicator -> Double in
                let (own, other) = (
                    communicator.window(.parameters, on: communicator.rank), communicator.window(.parameters, on: 3)
                )
                switch communicator.rank {
                // One of the ports of rank 3 is in use when rank 0 begins.
                case order.busy:
                    if order.busy == 1 {
                        try other.pull(into: Vector(count: 250))
                    } else {
                        try other.push(byteCount: 1_000) { _ in }
                    }
                case 0:
                    try communicator.compute(seconds: message / 2) {}
                    try other.average(with: own)
                default: break
                }
                return communicator.now
            }
            #expect(abs(times[0] - 2 * message) < 1e-12, "\(order)")
        }
    }

    @Test func `the fewest updates of some ranks do not count those that have ended`() throws {
        let fabric = try Fabric(count: 5, clock: .virtual(Self.cost))
        try fabric.openWindow(.parameters, on: 4, count: 1)
        let found = try fabric.run { communicator -> [UInt64] in
            let window = communicator.window(.parameters, on: 4)
            // Rank 1 ends after one update, rank 2 makes five, and rank 3 has made none when rank 0 looks.
            switch communicator.rank {
            case 0:
                try communicator.compute(seconds: 1) {}
                var fewest: [UInt64] = []
                try window.pull(floats: 1) { state in
                    fewest = [
                        state.fewestUpdates(by: 1..<3), state.fewestUpdates(by: 1..<4), state.fewestUpdates(by: 1..<2),
                    ]
                    return true
                } _: { _ in
                }
                return fewest
            case 1: try window.push(byteCount: 4) { _ in }
            case 2:
                for _ in 0..<5 { try window.push(byteCount: 4) { _ in } }
                try communicator.compute(seconds: 2) {}
            case 3: try communicator.compute(seconds: 2) {}
            default: break
            }
            return []
        }
        #expect(found[0] == [5, 0, .max])
    }
}
