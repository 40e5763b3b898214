import Kernels
import Testing

/// Compares the update of a dense model with the same update in double precision.
@Suite struct MomentumStepTests {
    static let counts = [0, 1, 7, 8, 9, 31, 100]

    /// x, velocity and gradient with `count` + 1 elements. An update must not change the last one.
    private struct State: Equatable {
        var x: [Float]
        var velocity: [Float]
        let gradient: [Float]

        init(_ count: Int) {
            var stream = RandomStream(seed: UInt64(count) + 1)
            func vector() -> [Float] { (0...count).map { _ in 2 * stream.nextUnitFloat() - 1 } }
            x = vector()
            velocity = vector()
            gradient = vector()
        }

        mutating func update(
            _ body: (UnsafeMutablePointer<Float>, UnsafeMutablePointer<Float>, UnsafePointer<Float>) -> Void
        ) {
            x.withUnsafeMutableBufferPointer { x in
                velocity.withUnsafeMutableBufferPointer { velocity in
                    gradient.withUnsafeBufferPointer { body(x.baseAddress!, velocity.baseAddress!, $0.baseAddress!) }
                }
            }
        }
    }

    private enum Method: CaseIterable { case plain, heavyBall, nesterov }

    @Test(arguments: counts, [0, 0.1] as [Float]) func `steps agree with their formulas in double precision`(
        count: Int, decay: Float
    ) {
        let share: Float = 0.25
        let momentum: Float = 0.9
        let gamma: Float = 0.3
        for method in Method.allCases {
            var state = State(count)
            let before = state
            state.update { x, velocity, gradient in
                switch method {
                case .plain: descend(x, along: gradient, scale: share, decay: decay, stepSize: gamma, count: count)
                case .heavyBall:
                    descendHeavyBall(
                        x, velocity: velocity, along: gradient, scale: share, decay: decay, momentum: momentum,
                        stepSize: gamma, count: count)
                case .nesterov:
                    descendNesterov(
                        x, velocity: velocity, along: gradient, scale: share, decay: decay, momentum: momentum,
                        stepSize: gamma, count: count)
                }
            }
            for i in 0..<count {
                let g = Double(share) * Double(before.gradient[i]) + Double(decay) * Double(before.x[i])
                let speed = method == .plain ? g : Double(momentum) * Double(before.velocity[i]) + g
                let direction = method == .nesterov ? g + Double(momentum) * speed : speed
                // The tolerance is five roundings of numbers below 2.
                #expect(abs(Double(state.x[i]) - (Double(before.x[i]) - Double(gamma) * direction)) < 5 * 0x1p-23)
                let velocity = method == .plain ? Double(before.velocity[i]) : speed
                #expect(abs(Double(state.velocity[i]) - velocity) < 3 * 0x1p-23)
            }
            #expect(state.x[count] == before.x[count] && state.velocity[count] == before.velocity[count])
        }
    }

    @Test(arguments: counts) func `without momentum the heavy ball and Nesterov take the plain step, to the bit`(
        count: Int
    ) {
        var plain = State(count)
        var ball = State(count)
        var nesterov = State(count)
        plain.update { x, _, g in descend(x, along: g, scale: 0.5, decay: 0.01, stepSize: 0.2, count: count) }
        ball.update { x, v, g in
            descendHeavyBall(
                x, velocity: v, along: g, scale: 0.5, decay: 0.01, momentum: 0, stepSize: 0.2, count: count)
        }
        nesterov.update { x, v, g in
            descendNesterov(
                x, velocity: v, along: g, scale: 0.5, decay: 0.01, momentum: 0, stepSize: 0.2, count: count)
        }
        #expect(ball.x == plain.x && nesterov.x == plain.x)
    }

    @Test(arguments: [1, 9])
    func `decay far below a float's last place adds up, in every method, as in double precision`(
        count: Int
    ) {
        // Weight decay shrinks x by a relative 1e-9 per step. With momentum, this soon grows to 1e-8.
        let gamma: Float = 0.1
        let decay: Float = 1e-8
        let momentum: Float = 0.9
        let steps = 20_000
        let gradient = [Float](repeating: 0, count: count)
        for method in Method.allCases {
            var x = (0..<count).map { 1 + Float($0) / 16 }
            let start = x.map(Double.init)
            var (exact, speed) = (start, [Double](repeating: 0, count: count))
            var velocity = [Float](repeating: 0, count: count)
            var lost = [Float](repeating: 0, count: count)
            for _ in 0..<steps {
                switch method {
                case .plain:
                    descend(
                        &x, along: gradient, scale: 1, decay: decay, stepSize: gamma, count: count, lost: &lost)
                case .heavyBall:
                    descendHeavyBall(
                        &x, velocity: &velocity, along: gradient, scale: 1, decay: decay, momentum: momentum,
                        stepSize: gamma, count: count, lost: &lost)
                case .nesterov:
                    descendNesterov(
                        &x, velocity: &velocity, along: gradient, scale: 1, decay: decay, momentum: momentum,
                        stepSize: gamma, count: count, lost: &lost)
                }
                for i in 0..<count {
                    let g = Double(decay) * exact[i]
                    speed[i] = method == .plain ? g : Double(momentum) * speed[i] + g
                    exact[i] -= Double(gamma) * (method == .nesterov ? g + Double(momentum) * speed[i] : speed[i])
                }
            }
            for i in 0..<count {
                #expect(exact[i] < start[i] * (1 - 1e-5))
                #expect(abs(Double(x[i]) - exact[i]) < 0x1p-23, "\(method)")
            }
        }
    }

    @Test func `a step keeps all of its rounding error, whether the coordinate or the step is larger`() {
        let count = 100
        var stream = RandomStream(seed: 31)
        let gradient = (0..<count).map { _ in 2 * stream.nextUnitFloat() - 1 }
        // The initial values range from 1e3 to 1e-6 times the size of a step. Their sums are exact in double precision.
        let start = (0..<count).map { (i: Int) -> Float in
            (2 * stream.nextUnitFloat() - 1) * 0x1p10 / Float(1 << (i % 31))
        }
        var x = start
        var lost = [Float](repeating: 0, count: count)
        descend(&x, along: gradient, scale: 1, decay: 0, stepSize: 1, count: count, lost: &lost)
        for i in 0..<count {
            let exact = Double(start[i]) - Double(gradient[i])
            #expect(x[i] == Float(exact) && Double(x[i]) + Double(lost[i]) == exact, "from \(start[i])")
        }
    }

    @Test func `on a quadratic the momentum methods beat plain descent at the same step size`() {
        // f = (x_0^2 + 0.01 x_1^2) / 2. In the flat direction, plain descent leaves 0.99^300, about 1/20, of the
        // distance.
        func end(_ step: (UnsafeMutablePointer<Float>, UnsafeMutablePointer<Float>, UnsafePointer<Float>) -> Void)
            -> Float
        {
            var (x, velocity): ([Float], [Float]) = ([1, 1], [0, 0])
            for _ in 0..<300 {
                let gradient = [x[0], 0.01 * x[1]]
                step(&x, &velocity, gradient)
            }
            return abs(x[1])
        }
        let plain = end { x, _, g in descend(x, along: g, scale: 1, decay: 0, stepSize: 1, count: 2) }
        let ball = end { x, v, g in
            descendHeavyBall(x, velocity: v, along: g, scale: 1, decay: 0, momentum: 0.8, stepSize: 1, count: 2)
        }
        let nesterov = end { x, v, g in
            descendNesterov(x, velocity: v, along: g, scale: 1, decay: 0, momentum: 0.8, stepSize: 1, count: 2)
        }
        #expect(plain > 0.04 && plain < 0.06)
        #expect(ball < 1e-5 && nesterov < 1e-5)
    }

    @Test(arguments: counts) func `scaling multiplies every element once`(count: Int) {
        var state = State(count)
        let before = state
        state.update { x, _, _ in scale(x, by: 0.3, count: count) }
        #expect(Array(state.x[..<count]) == before.x[..<count].map { $0 * 0.3 } && state.x[count] == before.x[count])
    }

    @Test(arguments: [false, true]) func `a velocity decays to 0, and never becomes subnormal`(isNesterov: Bool) {
        var (x, velocity, gradient): ([Float], [Float], [Float]) = ([1, 0], [1, -1e-20], [0, 0])
        for _ in 0..<1_200 {
            let descend = isNesterov ? descendNesterov : descendHeavyBall
            descend(&x, &velocity, &gradient, 1, 0, 0.9, 0.01, 2, nil)
            #expect((x + velocity).allSatisfy { !$0.isSubnormal })
        }
        #expect(velocity == [0, 0])
    }
}
