<?php

namespace App\Http\Middleware;

use Illuminate\Http\Middleware\TrustProxies as Middleware;
use Illuminate\Http\Request;

class TrustProxies extends Middleware
{
    // Only the load balancers reach the droplet, and their addresses change.
    protected $proxies = '*';

    // The load balancers set these two. Laravel's default would also build links from a client's X-Forwarded-Host.
    protected $headers = Request::HEADER_X_FORWARDED_FOR | Request::HEADER_X_FORWARDED_PROTO;
}
